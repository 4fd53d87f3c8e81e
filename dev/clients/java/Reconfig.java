import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.data.Stat;

/**
 * Grows an ensemble from server 1 to servers 1 to 3 with Curator, and then removes server 1. The arguments are server
 * 1's address, the super user's credentials and the three server lines.
 */
public final class Reconfig {
    private static final long TIMEOUT_SECONDS = 60;

    private Reconfig() {}

    public static void main(String[] args) throws Exception {
        String[] lines = Arrays.copyOfRange(args, 2, 5);
        try (CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(args[0])
                .authorization("digest", args[1].getBytes(StandardCharsets.UTF_8))
                .retryPolicy(new RetryForever(100))
                .build()) {
            client.start();
            client.create().withMode(CreateMode.EPHEMERAL).forPath("/curator");
            grow(client, lines);
            client.reconfig().leaving("1").forEnsemble();
            awaitConnectString(client, lines[1], lines[2]);
            System.out.println("server 1 is removed");
            System.in.read();
            client.setData().forPath("/curator");
            System.out.println("the session has survived");
        }
    }

    private static void grow(CuratorFramework client, String[] lines) throws Exception {
        CountDownLatch changed = new CountDownLatch(1);
        Watcher watcher = event -> {
            if (event.getType() == Watcher.Event.EventType.NodeDataChanged) {
                changed.countDown();
            }
        };
        client.getConfig().usingWatcher(watcher).forEnsemble();
        Stat stat = new Stat();
        byte[] reply = client.reconfig().joining(lines[1]).storingStatIn(stat).forEnsemble();
        check(new String(reply, StandardCharsets.UTF_8).contains(lines[1]), "the reply names the joiner");
        check(changed.await(TIMEOUT_SECONDS, TimeUnit.SECONDS), "the watch fires");
        try {
            client.reconfig().withNewMembers(lines).fromConfig(stat.getMzxid() - 1).forEnsemble();
            check(false, "an outdated version is refused");
        } catch (KeeperException.BadVersionException expected) {
            client.reconfig().withNewMembers(lines).fromConfig(stat.getMzxid()).forEnsemble();
        }
        awaitConnectString(client, lines);
    }

    /** Waits until Curator's ensemble tracker has taken over the client addresses of these lines. */
    private static void awaitConnectString(CuratorFramework client, String... lines) throws Exception {
        Set<String> expected = new TreeSet<>();
        for (String line : lines) {
            expected.add(line.split(";")[1]);
        }
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
        while (!expected.equals(Set.of(client.getZookeeperClient().getCurrentConnectionString().split(",")))) {
            check(System.nanoTime() < end, "the connect string becomes " + expected);
            Thread.sleep(5);
        }
    }

    private static void check(boolean holds, String expectation) {
        if (!holds) {
            throw new AssertionError(expectation);
        }
    }
}
