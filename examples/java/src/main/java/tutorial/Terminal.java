package tutorial;

import java.util.Scanner;
import java.util.concurrent.CompletableFuture;

/** What the programs take from the terminal that runs them. */
public final class Terminal {
    /** The connect string. The rookeeper commands read the same variable. */
    public static final String SERVERS =
            System.getenv().getOrDefault("ROOKEEPER_SERVER", "127.0.0.1:2181");

    /** A scanner reads ahead, so all readers share this one. */
    public static final Scanner INPUT = new Scanner(System.in);

    private static CompletableFuture<Void> enter;

    private Terminal() {}

    /** Blocks until the user presses Enter or the input ends. */
    public static void waitForEnter() {
        System.out.println("Press Enter to continue.");
        skipLine();
    }

    /** Like waitForEnter, but returns false as soon as {@code stop} is complete. */
    public static boolean waitForEnterUnless(CompletableFuture<Void> stop) {
        System.out.println("Press Enter to continue.");
        // A read cannot be canceled, so the next call takes over one that is still pending.
        if (enter == null || enter.isDone()) {
            enter = CompletableFuture.runAsync(Terminal::skipLine);
        }

        CompletableFuture.anyOf(enter, stop).join();
        return !stop.isDone();
    }

    private static void skipLine() {
        if (INPUT.hasNextLine()) {
            INPUT.nextLine();
        }
    }

    /** Blocks until the process is stopped, while listeners run on other threads. */
    public static void waitForCtrlC() throws InterruptedException {
        Thread.currentThread().join();
    }
}
