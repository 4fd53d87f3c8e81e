package tutorial;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.apache.curator.framework.state.ConnectionState.RECONNECTED;
import static org.apache.curator.framework.state.ConnectionState.SUSPENDED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.zookeeper.CreateMode;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests that a worker stays registered through three faults. The timeout limits each wait. */
@Timeout(90)
class FaultsTest extends EnsembleFixture {
    private CuratorFramework curator;
    private PersistentNode worker;
    private long session;

    @BeforeEach
    void register() throws Exception {
        curator = Connect.openCurator(servers);
        worker = new PersistentNode(curator, CreateMode.EPHEMERAL, false, "/worker", new byte[0]);
        worker.start();
        assertTrue(worker.waitForInitialCreate(30, SECONDS));
        session = findOwner();
    }

    @AfterEach
    void unregister() throws Exception {
        worker.close();
        curator.close();
    }

    @Test
    void lostConnection() throws Exception {
        var states = new LinkedBlockingQueue<ConnectionState>();
        curator.getConnectionStateListenable().addListener((client, state) -> states.add(state));

        disconnect(session);

        assertEquals(List.of(SUSPENDED, RECONNECTED), List.of(states.take(), states.take()));
        assertEquals(session, findOwner());
    }

    @Test
    void expiry() throws Exception {
        expire(session);

        waitUntil(() -> !List.of(0L, session).contains(findOwner()));
    }

    @Test
    void hungLeader() throws Exception {
        control("pause leader");
        curator.create().idempotent().forPath("/result", "done".getBytes(UTF_8));
        control("resume leader");

        waitUntil(() -> findOwner() != 0);
        assertEquals("done", new String(curator.getData().forPath("/result"), UTF_8));
    }

    /** Returns the session that owns the worker's znode, or 0 if it is missing. */
    private long findOwner() throws Exception {
        var stat = curator.checkExists().forPath("/worker");
        return stat == null ? 0 : stat.getEphemeralOwner();
    }

    private static void waitUntil(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            MILLISECONDS.sleep(20);
        }
    }
}
