package tutorial;

import java.util.function.Consumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;

/** Step 6: takes part in a Curator election. */
public final class Election {
    /** Joins the election. Closing the latch leaves it. */
    static LeaderLatch join(CuratorFramework curator, String name, Consumer<String> out)
            throws Exception {
        var latch = new LeaderLatch(curator, "/election", name);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                out.accept(name + " leads");
            }

            @Override
            public void notLeader() {
                out.accept(name + " no longer leads");
            }
        });
        latch.start();
        return latch;
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS);
                var latch = join(curator, Terminal.NAME, System.out::println)) {
            Terminal.waitForEnter();
        }
    }
}
