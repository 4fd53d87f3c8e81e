import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.imps.DefaultACLProvider;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;

/**
 * The application of "Secure a tree that is in use". Each of its clients keeps writing under a lock, and waits for its
 * cache to see each write.
 *
 * <p>A line of input is "start NAME open|login|private", "check NAME" or "stop NAME". The last two wait for a further
 * write, and fail if the client has ever had an error.
 */
public final class Secured {
    private static final String ORDERS = "/app/orders";

    private final Semaphore writes = new Semaphore(0);
    private final CompletableFuture<Void> end = new CompletableFuture<>();
    private volatile boolean isStopping;

    private Secured() {}

    public static void main(String[] args) throws Exception {
        Map<String, Secured> clients = new HashMap<>();
        System.out.println("ready");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            Secured client = clients.computeIfAbsent(words[1], name -> new Secured());
            String result = switch (words[0]) {
                case "start" -> client.start(connect(args[0], words[2], "SECRET"));
                case "check" -> client.awaitWrite();
                default -> client.stop();
            };
            System.out.println(line + " -> " + result);
        }
        System.exit(0);
    }

    private static CuratorFramework connect(String servers, String stage, String secret) {
        CuratorFrameworkFactory.Builder builder =
                CuratorFrameworkFactory.builder().connectString(servers).retryPolicy(new RetryForever(100));
        if (!stage.equals("open")) {
            builder.authorization("digest", ("app:" + secret).getBytes(UTF_8));
        }
        if (stage.equals("private")) {
            builder.aclProvider(new DefaultACLProvider() {
                @Override
                public List<ACL> getAclForPath(String path) {
                    return ZooDefs.Ids.CREATOR_ALL_ACL;
                }
            });
        }

        CuratorFramework client = builder.build();
        client.start();
        return client;
    }

    /** Returns the id of the session. */
    private String start(CuratorFramework client) throws Exception {
        new Thread(() -> {
            try (client) {
                work(client);
            } catch (Exception e) {
                end.completeExceptionally(e);
            }
            end.complete(null);
            writes.release();
        }).start();

        awaitWrite();
        return "0x" + Long.toHexString(client.getZookeeperClient().getZooKeeper().getSessionId());
    }

    private void work(CuratorFramework client) throws Exception {
        InterProcessMutex lock = new InterProcessMutex(client, "/app/lock");
        try (CuratorCache cache = CuratorCache.build(client, ORDERS)) {
            cache.start();
            while (!isStopping) {
                lock.acquire();
                int version = client.setData().forPath(ORDERS, new byte[0]).getVersion();
                lock.release();

                do {
                    Thread.sleep(20);
                } while (cache.get(ORDERS).map(node -> node.getStat().getVersion()).orElse(-1) < version);
                writes.release();
            }
        }
    }

    private String awaitWrite() throws Exception {
        // The first write may have begun before this call.
        writes.drainPermits();
        for (int count = 0; count < 2 && !end.isDone(); count++) {
            writes.acquire();
        }
        end.getNow(null);
        return "works";
    }

    private String stop() throws Exception {
        awaitWrite();
        isStopping = true;
        end.get();
        return "stopped";
    }
}
