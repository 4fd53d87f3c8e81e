package tutorial.cookbook;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.retry.RetryNTimes;
import tutorial.Connect;
import tutorial.Terminal;

/** Waits for the end of maintenance, starts together with a second runner, and counts runs. */
public final class BarriersAndCounters {
    static void run(CuratorFramework curator, String name) throws Exception {
        new DistributedBarrier(curator, "/maintenance").waitOnBarrier();

        var round = new Round(curator, "/load-test", 2);
        round.enter();
        var counter = new DistributedAtomicLong(curator, "/counters/runs", new RetryNTimes(9, 50));
        var runs = counter.increment();
        if (!runs.succeeded()) {
            throw new IllegalStateException("too many clients change the counter");
        }
        System.out.println(name + " runs, as number " + runs.postValue());
        Terminal.waitForEnter();
        round.leave();

        System.out.println("all have finished");
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            run(curator, args[0]);
        }
    }
}
