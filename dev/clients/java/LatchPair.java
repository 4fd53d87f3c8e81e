import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;

/**
 * Two Curator clients that contend for a LeaderLatch, and keep it while their connection is only suspended.
 *
 * <p>The program warms up on the server in its argument, and prints "ready". The first line of input has the connect
 * strings of the holder and the contender, and is answered with "joined". Each further line is answered with "leaders:"
 * and the clients that believe that they lead.
 */
public final class LatchPair {
    private static final int SESSION_TIMEOUT_MS = 30_000;

    private LatchPair() {}

    public static void main(String[] args) throws Exception {
        try (CuratorFramework client = connect(args[0]); LeaderLatch latch = join(client, "/warm-up")) {
            latch.await();
        }
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        String[] servers = input.readLine().split(" ");
        LeaderLatch holder = join(connect(servers[0]), "/latch");
        holder.await();
        LeaderLatch contender = join(connect(servers[1]), "/latch");
        while (contender.getParticipants().size() < 2) {
            Thread.sleep(5);
        }
        System.out.println("joined");
        while (input.readLine() != null) {
            System.out.println("leaders:"
                    + (contender.hasLeadership() ? " contender" : "")
                    + (holder.hasLeadership() ? " holder" : ""));
        }
        System.exit(0);
    }

    private static CuratorFramework connect(String servers) {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(servers)
                .ensembleTracker(false)
                .sessionTimeoutMs(SESSION_TIMEOUT_MS)
                .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy())
                .retryPolicy(new RetryForever(100))
                .build();
        client.start();
        return client;
    }

    private static LeaderLatch join(CuratorFramework client, String path) throws Exception {
        LeaderLatch latch = new LeaderLatch(client, path);
        latch.start();
        return latch;
    }
}
