package tutorial;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Timeout.ThreadMode.SEPARATE_THREAD;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.ProcessBuilder.Redirect;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;

/** Gives each test of a subclass an empty server, whose address is in {@code servers}. */
abstract class RookeeperFixture {
    private Process process;
    protected String servers;

    @BeforeEach
    @Timeout(value = 30, threadMode = SEPARATE_THREAD)
    void startServer() throws Exception {
        String program = System.getenv().getOrDefault("ROOKEEPER_BIN", "rookeeper");
        process = new ProcessBuilder(program, "server", "--temporary")
                .redirectError(Redirect.INHERIT).start();
        servers = new BufferedReader(new InputStreamReader(process.getInputStream())).readLine();
        assertNotNull(servers, "the server exited");
    }

    @AfterEach
    void stopServer() throws Exception {
        if (process != null) {
            process.getOutputStream().close();
            assertTrue(process.waitFor(30, SECONDS));
        }
    }
}
