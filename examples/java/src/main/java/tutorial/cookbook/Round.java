package tutorial.cookbook;

import java.util.List;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.NoNodeException;
import org.apache.zookeeper.Watcher;

/**
 * A double barrier that survives a lost connection. It replaces Curator's DistributedDoubleBarrier,
 * and uses the same znodes.
 */
final class Round {
    private final CuratorFramework curator;
    private final String path;
    private final int size;
    private final String own;
    private final String ready;

    /** A watcher also gets the changes of the connection, so no wait outlives its watch. */
    private final Semaphore changes = new Semaphore(0);
    private final Watcher watcher = event -> changes.release();

    Round(CuratorFramework curator, String path, int size) {
        this.curator = curator;
        this.path = path;
        this.size = size;
        own = path + "/" + UUID.randomUUID();
        ready = path + "/ready";
    }

    /** Waits until all runners have entered. */
    void enter() throws Exception {
        curator.create().idempotent().creatingParentContainersIfNeeded()
                .withMode(CreateMode.EPHEMERAL).forPath(own);
        while (!isComplete()) {
            changes.acquire();
        }
    }

    /** Waits until all runners have left. */
    void leave() throws Exception {
        checkSession();
        curator.delete().quietly().forPath(own);
        while (!isEmpty()) {
            changes.acquire();
        }
        curator.delete().quietly().forPath(ready);
    }

    private boolean isComplete() throws Exception {
        boolean isReady = curator.checkExists().usingWatcher(watcher).forPath(ready) != null;
        checkSession();
        if (!isReady && curator.getChildren().forPath(path).size() >= size) {
            curator.create().orSetData().forPath(ready);
            return true;
        }
        return isReady;
    }

    private boolean isEmpty() throws Exception {
        try {
            var children = curator.getChildren().usingWatcher(watcher).forPath(path);
            return List.of("ready").containsAll(children);
        } catch (NoNodeException removedAfterTheLastRunner) {
            return true;
        }
    }

    /** The others may have finished the round, so entering again could wait forever. */
    private void checkSession() throws Exception {
        if (curator.checkExists().forPath(own) == null) {
            throw new IllegalStateException(
                    "the session has expired, and the others count this runner as gone");
        }
    }
}
