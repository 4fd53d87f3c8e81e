package tutorial;

import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.util.function.Consumer;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** Step 4: registers under /servers, and follows which servers are online. */
public final class Servers {
    static void register(ZooKeeper zk, String name) throws Exception {
        Znodes.ensureExists(zk, "/servers");
        zk.create("/servers/" + name, new byte[0], OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
    }

    /** Reports the list now, after each change, and after each reconnection. */
    static void follow(ZooKeeper zk, Consumer<String> out) throws Exception {
        // Callbacks run in order on one thread, so an old list never follows a newer one.
        Runnable list = () -> zk.getChildren("/servers", false, (result, path, context, names) -> {
            var code = KeeperException.Code.get(result);
            switch (code) {
                case OK -> out.accept("online: " + names.stream().sorted().toList());
                case CONNECTIONLOSS, SESSIONEXPIRED -> { /* The watcher below handles both. */ }
                default -> out.accept("failed to list servers: " + code);
            }
        }, null);
        zk.addWatch("/servers", event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                list.run();
            } else if (event.getState() == KeeperState.Expired) {
                out.accept("session expired; start again");
            }
        }, AddWatchMode.PERSISTENT);
        list.run();
    }

    public static void main(String[] args) throws Exception {
        try (var zk = Connect.open(Terminal.SERVERS)) {
            register(zk, Terminal.NAME);
            follow(zk, System.out::println);
            Terminal.waitForEnter();
        }
    }
}
