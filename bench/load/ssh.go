package load

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// ConfigureSSH writes a key, sshd_config and ssh_config into dir, for a server at that address. With
// -F ssh_config in that directory, ssh connects to it under any name.
func ConfigureSSH(dir, host string) error {
	for name, text := range map[string]string{
		"sshd_config": fmt.Sprintf("ListenAddress %s\nHostKey %s/key\nAuthorizedKeysFile %[2]s/key.pub\nPidFile none\nStrictModes no\n"+
			"AuthenticationMethods publickey\nLogLevel ERROR\nSetEnv HOME=%[2]s\n", host, dir),
		"ssh_config": fmt.Sprintf("HostName %s\nIdentityFile key\nUserKnownHostsFile known_hosts\nStrictHostKeyChecking accept-new\n"+
			"BatchMode yes\n", host),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return fmt.Errorf("load: %w", err)
		}
	}
	if out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", filepath.Join(dir, "key")).CombinedOutput(); err != nil {
		return fmt.Errorf("load: ssh-keygen: %w: %s", err, out)
	}
	return nil
}
