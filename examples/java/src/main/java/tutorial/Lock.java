package tutorial;

import static java.util.concurrent.TimeUnit.SECONDS;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;

/** Step 5: works while holding a Curator lock. */
public final class Lock {
    /** Returns false, without running the work, if the lock stays taken for too long. */
    static boolean runLocked(CuratorFramework curator, int timeoutSeconds, Runnable work)
            throws Exception {
        var lock = new InterProcessMutex(curator, "/locks/report");
        if (!lock.acquire(timeoutSeconds, SECONDS)) {
            return false;
        }
        try {
            work.run();
            return true;
        } finally {
            lock.release();
        }
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            boolean hasRun = runLocked(curator, 60, () -> {
                System.out.println("holding the lock");
                Terminal.waitForEnter();
            });
            System.out.println(hasRun ? "released the lock" : "timed out waiting for the lock");
        }
    }
}
