import com.jcraft.jsch.ChannelSftp;
import com.jcraft.jsch.JSch;
import com.jcraft.jsch.JSchException;
import com.jcraft.jsch.Session;
import com.jcraft.jsch.SftpException;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;

/** One visit of each partner that uses JSch. Each line of the input has a name, a password and a folder, separated by tabs. */
public class Partners {
    public static void main(String[] arguments) throws Exception {
        for (String line : new String(System.in.readAllBytes(), "UTF-8").split("\n")) {
            String[] fields = line.split("\t");
            try {
                visit(Integer.parseInt(arguments[0]), arguments[1], fields[0], fields[1], fields[2]);
            } catch (JSchException | SftpException error) {
                System.out.println(fields[0] + "\t" + error);
            }
        }
        System.exit(0);
    }

    static void visit(int port, String round, String name, String password, String folder) throws Exception {
        String home = Files.readString(Path.of(folder, "home"));
        JSch jsch = new JSch();
        jsch.setKnownHosts(folder + "/known_hosts");
        Session session = jsch.getSession(name, "127.0.0.1", port);
        if (password.isEmpty()) {
            jsch.addIdentity(folder + "/key");
        } else {
            session.setPassword(password);
        }
        session.setConfig("server_host_key", "ecdsa-sha2-nistp256");
        session.connect(60_000);
        ChannelSftp sftp = (ChannelSftp) session.openChannel("sftp");
        sftp.connect(60_000);
        sftp.cd(home + "/in");
        for (File payment : new File(folder, "send").listFiles()) {
            sftp.put(payment.getPath(), payment.getName() + ".part");
            sftp.rename(payment.getName() + ".part", payment.getName());
        }
        sftp.cd("../out");
        for (Object entry : sftp.ls("*.txt")) {
            String statement = ((ChannelSftp.LsEntry) entry).getFilename();
            sftp.get(statement, folder + "/" + round + "/" + statement);
            sftp.rm(statement);
        }
        session.disconnect();
    }
}
