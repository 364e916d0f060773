import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;

// Allocates garbage, and prints each increase of the pause time that the MXBeans report.
// With the argument "full", it requests full collections instead.
public class Garbage {
    static volatile byte[] garbage;

    public static void main(String[] args) throws Exception {
        long before = pauseMillis();
        System.out.println("ready");
        while (true) {
            if (args[0].equals("full")) {
                System.gc();
            } else {
                for (int i = 0; i < 4096; i++) garbage = new byte[1024];
            }
            Thread.sleep(50);

            long now = pauseMillis();
            if (now > before) System.out.println("metric " + (now - before));
            before = now;
        }
    }

    static long pauseMillis() {
        long sum = 0;
        for (GarbageCollectorMXBean bean : ManagementFactory.getGarbageCollectorMXBeans()) {
            if (!bean.getName().endsWith("Cycles")) sum += bean.getCollectionTime();
        }
        return sum;
    }
}
