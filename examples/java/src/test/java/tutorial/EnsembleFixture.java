package tutorial;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Timeout.ThreadMode.SEPARATE_THREAD;

import java.lang.ProcessBuilder.Redirect;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;

/** Gives each test of a subclass three empty servers, and three faults to provoke. */
abstract class EnsembleFixture {
    private static final String PROGRAM =
            System.getenv().getOrDefault("ROOKEEPER_BIN", "rookeeper");

    private Process process;
    protected String servers;

    /** With this tick, a session times out after at most 4 seconds. */
    @BeforeEach
    @Timeout(value = 60, threadMode = SEPARATE_THREAD)
    void startEnsemble() throws Exception {
        process = new ProcessBuilder(PROGRAM, "ensemble", "--temporary", "tickTime=200")
                .redirectError(Redirect.INHERIT).start();
        servers = process.inputReader().readLine();
        assertNotNull(servers, "the ensemble exited");
    }

    @AfterEach
    void stopEnsemble() throws Exception {
        if (process != null) {
            process.getOutputStream().close();
            assertTrue(process.waitFor(30, SECONDS));
        }
    }

    /** Sends a command such as {@code pause leader}, and waits until it has taken effect. */
    protected void control(String command) throws Exception {
        process.outputWriter().append(command).append('\n').flush();
        String reply = process.inputReader().readLine();
        assertTrue(reply != null && reply.startsWith("ok "), reply);
    }

    /** Drops the connection of a session, which stays alive. */
    protected void disconnect(long session) throws Exception {
        runSessions("disconnect", session);
    }

    /** Ends a session, as its timeout would. */
    protected void expire(long session) throws Exception {
        runSessions("close", session);
    }

    private void runSessions(String action, long session) throws Exception {
        var command = new ProcessBuilder(
                PROGRAM, "sessions", action, Long.toString(session), "--server", servers)
                .redirectErrorStream(true).start();
        String output = new String(command.getInputStream().readAllBytes());
        assertEquals(0, command.waitFor(), output);
    }
}
