package tutorial;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooKeeper;

/** Step 2: creates one znode of each of the four types. */
public final class Znodes {
    /** Creates a persistent znode unless it exists. */
    static void ensureExists(ZooKeeper zk, String path) throws Exception {
        try {
            zk.create(path, new byte[0], OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
        } catch (KeeperException.NodeExistsException expected) {
            // Another client or an earlier run created it.
        }
    }

    static void createAll(ZooKeeper zk) throws Exception {
        byte[] data = "hello".getBytes(UTF_8);
        zk.create("/app", data, OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
        zk.create("/app/job-", data, OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL);
        zk.create("/app/owner", data, OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        zk.create("/app/worker-", data, OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
    }

    public static void main(String[] args) throws Exception {
        try (var zk = Connect.open(Terminal.SERVERS)) {
            createAll(zk);
            Terminal.waitForEnter();
        }
    }
}
