// Writes through JDBC. Arguments: URL CLIENTS PAUSE_MS TIMEOUT_MS. See ../clients.go.
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.concurrent.locks.LockSupport;

public class Client {
    public static void main(String[] args) {
        long pauseNanos = Long.parseLong(args[2]) * 1_000_000;
        int clients = Integer.parseInt(args[1]), timeout = Integer.parseInt(args[3]) / 1000;
        String url = timeout == 0 ? args[0] : args[0].replaceAll("socketTimeout=\\d+", "socketTimeout=" + timeout);
        for (int i = 0; i < clients; i++) {
            int client = i;
            new Thread(() -> write(client, url, pauseNanos)).start();
            LockSupport.parkNanos(pauseNanos / clients);
        }
    }

    static void write(int client, String url, long pauseNanos) {
        while (true) {
            try (Connection conn = DriverManager.getConnection(url); Statement insert = conn.createStatement()) {
                while (true) {
                    insert.execute("INSERT INTO written DEFAULT VALUES");
                    report(client, "ok", pauseNanos);
                }
            } catch (SQLException e) {
                report(client, "failed: " + e.toString().replace('\n', ' '), pauseNanos);
            }
        }
    }

    static void report(int client, String result, long pauseNanos) {
        System.out.println(client + " " + System.currentTimeMillis() + " " + result);
        LockSupport.parkNanos(pauseNanos);
    }
}
