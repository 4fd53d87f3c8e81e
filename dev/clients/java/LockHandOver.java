import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

/**
 * Two Curator clients that hand an InterProcessMutex back and forth, or one that takes it alone.
 *
 * <p>The arguments are the two servers, the lock's path, the duration in milliseconds, and "hand-over" or "alone". The
 * program prints "median" and the median time in microseconds: from the start of a release until the other client has
 * the lock, or for a lock and an unlock. The first half of the rounds warms up this JVM, and does not count.
 */
public final class LockHandOver {
    /** How long a holder lets the other client set its watch. */
    private static final long SETTLE_MS = 5;

    private static final int HAND_OVERS_MIN = 4;

    private LockHandOver() {}

    public static void main(String[] args) throws Exception {
        Contender holder = new Contender(args[0], args[2]);
        Contender waiter = new Contender(args[1], args[2]);
        boolean isAlone = args[4].equals("alone");
        holder.acquire().get();

        long end = System.nanoTime() + Long.parseLong(args[3]) * 1_000_000;
        List<Long> times = new ArrayList<>();
        while (times.size() < HAND_OVERS_MIN || System.nanoTime() < end) {
            if (isAlone) {
                long releasedAt = holder.release().get();
                times.add(holder.acquire().get() - releasedAt);
                continue;
            }

            times.add(handOver(holder, waiter));
            Contender next = waiter;
            waiter = holder;
            holder = next;
        }

        List<Long> warm = times.subList(times.size() / 2, times.size());
        Collections.sort(warm);
        System.out.println("median " + warm.get(warm.size() / 2) / 1000);
        System.exit(0);
    }

    private static long handOver(Contender holder, Contender waiter) throws Exception {
        Future<Long> acquired = waiter.acquire();
        while (waiter.lock.getParticipantNodes().size() < 2) {
            Thread.sleep(1);
        }
        Thread.sleep(SETTLE_MS);

        long releasedAt = holder.release().get();
        return acquired.get() - releasedAt;
    }

    /** A client with a thread of its own, because the thread that has acquired a lock must release it. */
    private static final class Contender {
        private final ExecutorService thread = Executors.newSingleThreadExecutor();
        private final InterProcessMutex lock;

        Contender(String server, String path) {
            CuratorFramework client = CuratorFrameworkFactory.builder()
                    .connectString(server)
                    .ensembleTracker(false)
                    .retryPolicy(new RetryOneTime(100))
                    .build();
            client.start();
            lock = new InterProcessMutex(client, path);
        }

        /** Returns when the lock was acquired. */
        Future<Long> acquire() {
            Callable<Long> acquire = () -> {
                lock.acquire();
                return System.nanoTime();
            };
            return thread.submit(acquire);
        }

        /** Returns when the release began. */
        Future<Long> release() {
            Callable<Long> release = () -> {
                long began = System.nanoTime();
                lock.release();
                return began;
            };
            return thread.submit(release);
        }
    }
}
