package tutorial.cookbook;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import tutorial.Connect;
import tutorial.Terminal;

/** Works while holding a lock. */
public final class Locks {
    static void run(CuratorFramework curator) throws Exception {
        var lock = new InterProcessMutex(curator, "/locks/report");
        lock.acquire();
        try {
            writeReport();
        } finally {
            lock.release();
        }

        System.out.println("released the lock");
    }

    private static void writeReport() {
        System.out.println("holding the lock");
        Terminal.waitForEnter();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            run(curator);
        }
    }
}
