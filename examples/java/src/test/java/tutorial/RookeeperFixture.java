package tutorial;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Gives each test of a subclass an empty server, whose address is in {@code servers}. */
abstract class RookeeperFixture {
    private Process process;
    protected String servers;

    @BeforeEach
    @Timeout(30)
    void startServer(@TempDir Path folder) throws Exception {
        Path ready = folder.resolve("ready"), log = folder.resolve("log");
        process = new ProcessBuilder(System.getenv().getOrDefault("ROOKEEPER_BIN", "rookeeper"),
                "server", "--ready-file", ready.toString(), "-Dzookeeper.admin.enableServer=false",
                "0", folder.resolve("data").toString())
                .redirectErrorStream(true).redirectOutput(log.toFile()).start();
        while (!Files.exists(ready)) {
            if (process.waitFor(10, MILLISECONDS)) {
                fail("the server exited:\n" + Files.readString(log));
            }
        }
        var addresses = new Properties();
        addresses.load(new StringReader(Files.readString(ready)));
        servers = addresses.getProperty("client");
    }

    @AfterEach
    void stopServer() throws Exception {
        assertTrue(process == null || process.destroyForcibly().waitFor(30, SECONDS));
    }
}
