import java.sql.DriverManager;
import java.sql.SQLException;

/** Writes to the primary through failovers, and prints its timeline. Arguments: URL and statement. */
public class JdbcClient {
    public static void main(String[] args) throws InterruptedException {
        while (true) {
            try (var connection = DriverManager.getConnection(args[0], System.getenv("PGUSER"), System.getenv("PGPASSWORD"))) {
                while (true) {
                    try (var statement = connection.createStatement(); var rows = statement.executeQuery(args[1])) {
                        rows.next();
                        System.out.println(rows.getString(1));
                    }
                    Thread.sleep(200);
                }
            } catch (SQLException error) {
                System.err.println(error.getMessage());
                Thread.sleep(200);
            }
        }
    }
}
