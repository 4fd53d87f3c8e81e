package tutorial;

import java.util.Scanner;

/** What the steps take from the terminal that runs them. */
final class Terminal {
    /** The connect string. The rookeeper commands read the same variable. */
    static final String SERVERS =
            System.getenv().getOrDefault("ROOKEEPER_SERVER", "127.0.0.1:2181");

    /** Tells apart several runs of one step. Set it with -Dname=NAME. */
    static final String NAME = System.getProperty("name", "pid-" + ProcessHandle.current().pid());

    private Terminal() {}

    /** Blocks until the user presses Enter or the input ends. */
    static void waitForEnter() {
        System.out.println("Press Enter to stop.");
        new Scanner(System.in).hasNextLine();
    }
}
