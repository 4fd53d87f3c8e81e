package tutorial.cookbook;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.zookeeper.KeeperException.NodeExistsException;
import tutorial.Connect;
import tutorial.Terminal;

/** Assigns a job, works on one, or lists the progress of all. */
public final class Heartbeats {
    /** Each job is a child of this znode, with its progress in percent as its data. */
    private static final String JOBS = "/curator/jobs";

    static void assign(CuratorFramework curator, String job) throws Exception {
        try {
            curator.create().creatingParentsIfNeeded()
                    .forPath(JOBS + "/" + job, "0".getBytes(UTF_8));
        } catch (NodeExistsException exists) {
            // That may be this call's own work, if Curator has repeated it after a lost reply.
            System.out.println(job + " is already assigned");
        }
    }

    static void work(CuratorFramework curator) throws Exception {
        curator.createContainers(JOBS);
        while (true) {
            for (String job : curator.getChildren().forPath(JOBS)) {
                if (tryToWork(curator, job)) {
                    return;
                }
            }
            SECONDS.sleep(1);
        }
    }

    /** Returns false if the job is finished, or another worker has it. */
    static boolean tryToWork(CuratorFramework curator, String job) throws Exception {
        var claim = new InterProcessMutex(curator, "/curator/claims/" + job);
        if (!claim.acquire(0, SECONDS)) {
            return false;
        }
        try {
            if (readProgress(curator, job).equals("100")) {
                return false;
            }
            curator.setData().forPath(JOBS + "/" + job, "50".getBytes(UTF_8));
            System.out.println("working on " + job);
            Terminal.waitForEnter();
            curator.setData().forPath(JOBS + "/" + job, "100".getBytes(UTF_8));
        } finally {
            claim.release();
        }

        System.out.println("done");
        return true;
    }

    static void list(CuratorFramework curator) throws Exception {
        for (String job : curator.getChildren().forPath(JOBS)) {
            System.out.println(job + ": " + readProgress(curator, job) + "%");
        }
    }

    private static String readProgress(CuratorFramework curator, String job) throws Exception {
        return new String(curator.getData().forPath(JOBS + "/" + job), UTF_8);
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "assign" -> assign(curator, args[1]);
                case "work" -> work(curator);
                case "list" -> list(curator);
                default -> throw new IllegalArgumentException("usage: assign JOB | work | list");
            }
        }
    }
}
