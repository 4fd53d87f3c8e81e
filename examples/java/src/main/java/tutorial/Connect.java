package tutorial;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeoutException;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** Steps 1 and 4: opens a session, with ZooKeeper's client or with Curator. */
public final class Connect {
    static ZooKeeper open(String servers) throws Exception {
        var connected = new CountDownLatch(1);
        var zk = new ZooKeeper(servers, 10_000, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.countDown();
            }
        });
        if (!connected.await(15, SECONDS)) {
            zk.close();
            throw new TimeoutException("no server answers at " + servers);
        }
        return zk;
    }

    public static CuratorFramework openCurator(String servers) throws Exception {
        var retries = new ExponentialBackoffRetry(1000, 3);
        var curator = CuratorFrameworkFactory.newClient(servers, 10_000, 10_000, retries);
        curator.start();
        if (!curator.blockUntilConnected(15, SECONDS)) {
            curator.close();
            throw new TimeoutException("no server answers at " + servers);
        }
        return curator;
    }

    public static void main(String[] args) throws Exception {
        try (var zk = open(Terminal.SERVERS)) {
            System.out.printf("session 0x%x%n", zk.getSessionId());
            Terminal.waitForEnter();
        }
    }
}
