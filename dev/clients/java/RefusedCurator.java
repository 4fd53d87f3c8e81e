import java.util.Scanner;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.TreeCache;
import org.apache.curator.framework.recipes.cache.TreeCacheEvent;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.retry.RetryNTimes;

/** A LeaderLatch and a TreeCache, for tests/server/limits/refusals.rs. Argument: the server. */
@SuppressWarnings("deprecation") // TreeCache sets a watch on each znode, and is still in wide use.
public class RefusedCurator {
    static volatile boolean isInitialized;
    static volatile boolean wasSuspended;

    static String state(LeaderLatch latch, TreeCache cache) {
        if (!isInitialized) {
            return "waiting";
        }
        if (cache.getCurrentData("/app/tree/a") == null || cache.getCurrentData("/app/tree/b") == null) {
            return wasSuspended ? "waiting" : "silently incomplete";
        }
        return latch.hasLeadership() ? "active" : "waiting";
    }

    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], 6000, 6000, new RetryNTimes(3, 100));
        client.start();
        client.blockUntilConnected();
        LeaderLatch latch = new LeaderLatch(client, "/app/latch", "host");
        TreeCache cache = new TreeCache(client, "/app/tree");
        cache.getListenable().addListener((source, event) -> {
            isInitialized |= event.getType() == TreeCacheEvent.Type.INITIALIZED;
            wasSuspended |= event.getType() == TreeCacheEvent.Type.CONNECTION_SUSPENDED;
        });
        System.out.println("ready");
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            String line = input.nextLine();
            if (line.equals("start")) {
                latch.start();
                cache.start();
            }
            System.out.println(line + " -> " + state(latch, cache));
        }
    }
}
