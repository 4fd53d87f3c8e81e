package tutorial;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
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
    void curatorConnects() throws Exception {
        try (var curator = Connect.openCurator(servers)) {
            assertEquals(List.of("zookeeper"), curator.getChildren().forPath("/"));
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

    private static List<String> children(ZooKeeper zk, String path) throws Exception {
        return zk.getChildren(path, false).stream().sorted().toList();
    }
}
