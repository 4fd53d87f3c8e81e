package tutorial;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs each step against a server. The timeout also limits each wait for a line. */
@Timeout(90)
class TutorialTest extends RookeeperFixture {
    private final BlockingQueue<String> lines = new LinkedBlockingQueue<>();

    @Test
    void connectsToAnEmptyServer() throws Exception {
        try (var zk = Connect.open(servers)) {
            assertEquals(List.of("zookeeper"), children(zk, "/"));
        }
    }

    @Test
    void ephemeralZnodesEndWithTheirSession() throws Exception {
        try (var zk = Connect.open(servers)) {
            Znodes.createAll(zk);
            assertEquals(List.of("job-0000000000", "owner", "worker-0000000002"),
                    children(zk, "/app"));
        }
        try (var zk = Connect.open(servers)) {
            assertEquals(List.of("job-0000000000"), children(zk, "/app"));
        }
    }

    @Test
    void onlyThePersistentWatchFiresAgain() throws Exception {
        try (var zk = Connect.open(servers)) {
            Watches.watch(zk, lines::add);
            Znodes.ensureExists(zk, "/color");
            zk.setData("/color", "blue".getBytes(UTF_8), -1);
            zk.delete("/color", -1);
            // The watchers of one event run in no particular order.
            assertEquals(Set.of("once: NodeCreated", "always: NodeCreated"),
                    Set.of(lines.take(), lines.take()));
            assertEquals("always: NodeDataChanged", lines.take());
            assertEquals("always: NodeDeleted", lines.take());
        }
    }

    @Test
    void serversGoOnlineAndOffline() throws Exception {
        try (var first = Connect.open(servers)) {
            Servers.register(first, "web1");
            Servers.follow(first, lines::add);
            assertEquals("online: [web1]", lines.take());
            try (var second = Connect.open(servers)) {
                Servers.register(second, "web2");
                assertEquals("online: [web1, web2]", lines.take());
            }
            assertEquals("online: [web1]", lines.take());
        }
    }

    @Test
    void theLockHasOneHolderAtATime() throws Exception {
        try (var first = Connect.openCurator(servers); var second = Connect.openCurator(servers)) {
            assertTrue(Lock.runLocked(first, 30, () -> lines.add("free: " + isLockFree(second))));
            assertEquals("free: false", lines.take());
            assertTrue(isLockFree(second));
        }
    }

    @Test
    void theNextCandidateTakesOver() throws Exception {
        try (var first = Connect.openCurator(servers); var second = Connect.openCurator(servers)) {
            var leader = Election.join(first, "web1", lines::add);
            assertEquals("web1 leads", lines.take());
            Watcher onJoin = event -> lines.add("joined");
            first.getChildren().usingWatcher(onJoin).forPath("/election");
            try (var candidate = Election.join(second, "web2", lines::add)) {
                assertEquals("joined", lines.take());
                assertEquals("web1", candidate.getLeader().getId());
                leader.close();
                assertEquals("web2 leads", lines.take());
            }
        }
    }

    @Test
    void springRegistersAndFindsItsInstance() {
        try (var context = Discovery.start(servers)) {
            String port = context.getEnvironment().getProperty("local.server.port");
            assertEquals(List.of(URI.create("http://127.0.0.1:" + port)),
                    Discovery.find(context, "shop"));
        }
    }

    private static boolean isLockFree(CuratorFramework curator) {
        return assertDoesNotThrow(() -> Lock.runLocked(curator, 0, () -> {}));
    }

    private static List<String> children(ZooKeeper zk, String path) throws Exception {
        return zk.getChildren(path, false).stream().sorted().toList();
    }
}
