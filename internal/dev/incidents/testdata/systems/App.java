import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.net.InetSocketAddress;
import java.net.URL;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/** A web shop. Each path has one weakness, which shows for 5 s after GET /incident. */
public class App {
    static volatile long incidentEnd = System.nanoTime();

    static boolean inIncident() {
        return System.nanoTime() - incidentEnd < 0;
    }

    public static void main(String[] args) throws IOException {
        // A server that has run for long has compiled its hot code, so that the perf map lists that code.
        for (int i = 0; i < 30; i++) {
            encodeSession(CART.size());
            searchProducts(NAMES.size());
        }
        System.setProperty("sun.net.httpserver.nodelay", "true");
        System.setProperty("http.maxConnections", "32");
        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 128);
        handle(server, "/incident", () -> incidentEnd = System.nanoTime() + TimeUnit.SECONDS.toNanos(5));
        handle(server, "/account", App::currentToken);
        handle(server, "/session", () -> encodeSession(inIncident() ? CART.size() : 50));
        handle(server, "/recommend", Recommender::recommend);
        handle(server, "/search", () -> searchProducts(inIncident() ? NAMES.size() : 100));
        handle(server, "/suggest", () -> searchProducts(1500));
        handle(server, "/checkout", () -> currentToken() + fetchQuote());
        server.setExecutor(Executors.newFixedThreadPool(32));
        server.start();
        Executors.newSingleThreadScheduledExecutor()
            .scheduleWithFixedDelay(App::rotateToken, 0, 70, TimeUnit.MILLISECONDS);
    }

    static void handle(HttpServer server, String path, Callable<Object> handler) {
        server.createContext(path, exchange -> {
            try (exchange) {
                byte[] body = handler.call().toString().getBytes();
                exchange.sendResponseHeaders(200, body.length);
                exchange.getResponseBody().write(body);
            } catch (Exception e) {
                throw new IOException(e);
            }
        });
    }

    static long token;

    static synchronized long currentToken() {
        return token;
    }

    static synchronized void rotateToken() {
        try {
            Thread.sleep(inIncident() ? 80 : 0);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        token++;
    }

    static String fetchQuote() throws IOException {
        try (InputStream reply = new URL("http://n2:8080/quote").openStream()) {
            return new String(reply.readAllBytes());
        }
    }

    static class CartItem implements Serializable {
        final Integer product;
        final String note;

        CartItem(int product) {
            this.product = product;
            this.note = "a gift for customer " + product;
        }
    }

    static final List<CartItem> CART = IntStream.range(0, 20_000).mapToObj(CartItem::new).toList();

    static int encodeSession(int items) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(new ArrayList<>(CART.subList(0, items)));
        }
        return bytes.size();
    }

    static final List<String> NAMES = IntStream.range(0, 6000).mapToObj(i -> "stainless steel kettle " + i).toList();

    static int searchProducts(int candidates) {
        int best = Integer.MAX_VALUE;
        int[] row = new int[64];
        for (int i = 0; i < candidates; i++) {
            best = Math.min(best, editDistance("stainles steal ketle large", NAMES.get(i), row));
        }
        return best;
    }

    static int editDistance(String query, String name, int[] row) {
        for (int j = 0; j <= name.length(); j++) {
            row[j] = j;
        }
        for (int i = 1; i <= query.length(); i++) {
            int diagonal = row[0];
            row[0] = i;
            for (int j = 1; j <= name.length(); j++) {
                int substitution = diagonal + (query.charAt(i - 1) == name.charAt(j - 1) ? 0 : 1);
                diagonal = row[j];
                row[j] = Math.min(substitution, Math.min(row[j], row[j - 1]) + 1);
            }
        }
        return row[name.length()];
    }

    /** Fills most of the heap with a cache at the first request. During the incident, the cache leaks. */
    static class Recommender {
        static final int ENTRY_BYTES = 256; // with the array's header
        static final List<byte[]> CACHE = new ArrayList<>(400_000);
        static final int NORMAL_ENTRIES = 220_000;
        static final long LEAKED_ENTRIES;
        static volatile byte[] scores;

        static {
            resizeCache(NORMAL_ENTRIES);
            System.gc();
            Runtime runtime = Runtime.getRuntime();
            long free = runtime.maxMemory() - runtime.totalMemory() + runtime.freeMemory();
            LEAKED_ENTRIES = (free - (5 << 20)) / ENTRY_BYTES;
        }

        static synchronized void resizeCache(long entries) {
            while (CACHE.size() < entries) {
                CACHE.add(new byte[ENTRY_BYTES - 16]);
            }
            CACHE.subList((int) entries, CACHE.size()).clear();
        }

        static int recommend() {
            resizeCache(NORMAL_ENTRIES + (inIncident() ? LEAKED_ENTRIES : 0));
            for (int i = 0; i < 600; i++) {
                scores = new byte[1024];
            }
            return scores.length;
        }
    }
}
