package tutorial.cookbook;

import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionStateListener;
import tutorial.Connect;
import tutorial.Terminal;

/** Works while holding a lock. */
public final class Locks {
    static void run(CuratorFramework curator) throws Exception {
        var lock = new InterProcessMutex(curator, "/locks/report");
        boolean isWritten = false;
        while (!isWritten) {
            lock.acquire();
            try {
                isWritten = writeReportWhileConnected(curator);
            } finally {
                lock.release();
            }
        }

        System.out.println("released the lock");
    }

    private static boolean writeReportWhileConnected(CuratorFramework curator) {
        var stop = new CompletableFuture<Void>();
        ConnectionStateListener listener = (client, state) -> {
            if (!state.isConnected()) {
                stop.complete(null);
            }
        };
        curator.getConnectionStateListenable().addListener(listener);
        try {
            return curator.getZookeeperClient().isConnected() && writeReport(stop);
        } finally {
            curator.getConnectionStateListenable().removeListener(listener);
        }
    }

    private static boolean writeReport(CompletableFuture<Void> stop) {
        System.out.println("holding the lock");
        boolean isWritten = Terminal.waitForEnterUnless(stop);
        if (!isWritten) {
            System.out.println("stopped: the lock may be lost");
        }
        return isWritten;
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            run(curator);
        }
    }
}
