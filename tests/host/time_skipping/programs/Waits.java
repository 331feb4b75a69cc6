// Prints the name, the outcome and the length in units of each kind of wait.
import java.nio.channels.Selector;
import java.util.concurrent.*;

public class Waits {
    static long ms;

    static void run(String name, Callable<Object> wait) throws Exception {
        long began = System.nanoTime();
        Object outcome = wait.call();
        System.out.println(name + " " + outcome + " " + (System.nanoTime() - began) / 1e6 / ms);
    }

    public static void main(String[] arguments) throws Exception {
        ms = Math.round(Double.parseDouble(arguments[0]) * 1000);
        var pool = Executors.newSingleThreadScheduledExecutor();
        var selector = Selector.open();
        run("sleep", () -> { Thread.sleep(ms); return 0; });
        run("monitor", () -> { synchronized (pool) { pool.wait(ms); } return 0; });
        run("park", () -> new CountDownLatch(1).await(ms, TimeUnit.MILLISECONDS));
        run("selector", () -> selector.select(ms));
        run("scheduled", () -> pool.schedule(() -> "ran", ms, TimeUnit.MILLISECONDS).get());
        run("process", () -> new ProcessBuilder("sleep", arguments[0]).start().waitFor());
        pool.shutdown();
    }
}
