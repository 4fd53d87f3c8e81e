package tutorial.cookbook;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import tutorial.Connect;
import tutorial.Terminal;

/** Takes part in an election until Enter is pressed. */
public final class MasterElection {
    static void run(CuratorFramework curator, String name) throws Exception {
        var latch = new LeaderLatch(curator, "/master", name);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                System.out.println(name + " leads");
            }

            @Override
            public void notLeader() {
                System.out.println(name + " does not lead");
            }
        });
        latch.start();

        Terminal.waitForEnter();
        latch.close();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            run(curator, args[0]);
        }
    }
}
