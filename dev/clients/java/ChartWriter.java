import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.slf4j.LoggerFactory;

/**
 * Creates znodes from several sessions, and remembers the acknowledged ones.
 *
 * <p>Usage: ChartWriter SERVERS SESSIONS TIMEOUT_MS. Each line of the input is a command, and gets
 * one line that begins with "result: ".
 *
 * <ul>
 *   <li>progress: waits until every session has written again.
 *   <li>verify SERVER: checks that this server has all acknowledged znodes.
 *   <li>sessions: checks that no session has expired.
 *   <li>stop: ends the writes.
 * </ul>
 */
public final class ChartWriter {
    private static final long DEADLINE_SECONDS = 100;

    /** The mean time between two writes of all sessions together. */
    private static final long INTERVAL_MS = 100;

    private final String prefix = UUID.randomUUID().toString().substring(0, 8);
    private final AtomicInteger attempts = new AtomicInteger();
    private final AtomicInteger expired = new AtomicInteger();
    private final Set<String> acknowledged = ConcurrentHashMap.newKeySet();
    private final Set<Thread> idle = ConcurrentHashMap.newKeySet();
    private final List<Thread> threads = new ArrayList<>();
    private final int timeoutMs;
    private volatile boolean isStopped;

    private ChartWriter(int timeoutMs) {
        this.timeoutMs = timeoutMs;
    }

    public static void main(String[] args) throws IOException {
        // Each failed connection would log a stack trace.
        ((ch.qos.logback.classic.Logger) LoggerFactory.getLogger("ROOT"))
                .setLevel(ch.qos.logback.classic.Level.OFF);
        ChartWriter writer = new ChartWriter(Integer.parseInt(args[2]));
        int count = Integer.parseInt(args[1]);
        for (int i = 0; i < count; i++) {
            Thread thread = new Thread(() -> writer.write(args[0], INTERVAL_MS * count));
            writer.threads.add(thread);
            thread.start();
        }
        BufferedReader input =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println("result: " + writer.handle(line.split(" ")));
            } catch (KeeperException | InterruptedException | IOException e) {
                System.out.println("result: " + e);
            }
        }
        System.exit(0);
    }

    private String handle(String[] words) throws KeeperException, InterruptedException, IOException {
        switch (words[0]) {
            case "progress":
                return awaitProgress();
            case "verify":
                return verify(words[1]);
            case "sessions":
                return expired.get() == 0 ? "ok" : expired + " of " + threads.size() + " expired";
            case "stop":
                isStopped = true;
                for (Thread thread : threads) {
                    thread.join(TimeUnit.SECONDS.toMillis(DEADLINE_SECONDS));
                }
                return "ok";
            default:
                return "unknown command";
        }
    }

    private void write(String servers, long pauseMs) {
        try {
            ZooKeeper client = new ZooKeeper(servers, timeoutMs, event -> {});
            while (!isStopped) {
                // Sequential names would be used again after a loss, which would hide it.
                String name = prefix + "-" + attempts.incrementAndGet();
                try {
                    client.create(
                            "/" + name, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
                    acknowledged.add(name);
                    idle.remove(Thread.currentThread());
                } catch (KeeperException.SessionExpiredException e) {
                    expired.incrementAndGet();
                    client = new ZooKeeper(servers, timeoutMs, event -> {});
                } catch (KeeperException.ConnectionLossException e) {
                    // The outcome is unknown, so the znode may or may not exist.
                }
                Thread.sleep(pauseMs);
            }
            client.close();
        } catch (KeeperException | InterruptedException | IOException e) {
            throw new IllegalStateException(e);
        }
    }

    private String awaitProgress() throws InterruptedException {
        idle.addAll(threads);
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(DEADLINE_SECONDS);
        while (!idle.isEmpty() && System.nanoTime() - end < 0) {
            Thread.sleep(INTERVAL_MS);
        }
        return idle.isEmpty() ? "ok" : idle.size() + " of " + threads.size() + " cannot write";
    }

    private String verify(String server) throws KeeperException, InterruptedException, IOException {
        Set<String> lost = new TreeSet<>(acknowledged);
        ZooKeeper client = new ZooKeeper(server, timeoutMs, event -> {});
        try {
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(DEADLINE_SECONDS / 2);
            while (!sync(client)) {
                if (System.nanoTime() - end > 0) {
                    return "sync fails";
                }
            }
            client.getChildren("/", false).forEach(lost::remove);
        } finally {
            client.close();
        }
        return lost.isEmpty() ? "ok" : "lost " + lost;
    }

    private boolean sync(ZooKeeper client) throws InterruptedException {
        CountDownLatch done = new CountDownLatch(1);
        AtomicInteger code = new AtomicInteger(-1);
        client.sync(
                "/",
                (result, path, context) -> {
                    code.set(result);
                    done.countDown();
                },
                null);
        return done.await(timeoutMs, TimeUnit.MILLISECONDS) && code.get() == 0;
    }
}
