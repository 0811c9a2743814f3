package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kith/internal/proctest"
	"kith/internal/tier"
)

// Members outside can dial a member behind a router, also after it was killed and restarted, while
// the router still has the old mapping.
func TestNAT_MemberIsReachable(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newNATLab(t)
	kith := proctest.Kith(t)
	dir := newCA(t, "a", "b")
	up := func(on *host, name, extra string) *child {
		conf := filepath.Join(dir, name+".json")
		writeFile(t, conf, fmt.Appendf(nil, `{"ca_cert_file": "%[1]s/ca.pem", "cert_file": "%[1]s/%[2]s.crt",
			"key_file": "%[1]s/%[2]s.key", "local_host": "0.0.0.0:30303", %[3]s}`, dir, name, extra))
		return on.launch(kith, "up", "-c", conf, "--admin", filepath.Join(dir, name+".sock"), "--log-level", "info")
	}
	for _, way := range []string{"pcp", "any"} {
		for range 2 {
			a := up(h.home, "a", fmt.Sprintf(`"nat": %q`, way))
			for _, proto := range []string{"proto=tcp", "proto=udp"} {
				eventually(t, 2*maxWait, way+": the port is mapped", func() bool { return a.log.line("port mapped", proto, outsideAddr) != "" })
			}
			b := up(h.world, "b", fmt.Sprintf(`"seed_host": %q`, outsideAddr))
			eventually(t, maxWait, way+": a member outside joins through the member at home", func() bool {
				c := launch(t, nil, kith, "--node", filepath.Join(dir, "b.sock"), "members", "a")
				return c.exit() == 0 && strings.Contains(c.stdout.String(), "alive")
			})
			b.kill()
			a.kill()
		}
	}
}
