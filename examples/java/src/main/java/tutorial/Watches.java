package tutorial;

import java.util.function.Consumer;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.ZooKeeper;

/** Step 3: sets a one-time watch and a persistent watch on /color. */
public final class Watches {
    static void watch(ZooKeeper zk, Consumer<String> out) throws Exception {
        zk.exists("/color", event -> out.accept("once: " + describe(event)));
        zk.addWatch("/color", event -> out.accept("always: " + describe(event)),
                AddWatchMode.PERSISTENT);
    }

    /** Watchers also receive changes of the connection's state, with the type None. */
    private static String describe(WatchedEvent event) {
        return event.getType() == EventType.None ? event.getState().name() : event.getType().name();
    }

    public static void main(String[] args) throws Exception {
        try (var zk = Connect.open(Terminal.SERVERS)) {
            watch(zk, System.out::println);
            Terminal.waitForEnter();
        }
    }
}
