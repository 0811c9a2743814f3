package daemon

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/certhint"
	"kith/control/internal/command"
	"kith/control/internal/exit"
	"kith/control/internal/opennet"
	"kith/control/internal/ownfiles"
	"kith/crypto"
	"kith/dash"
	"kith/internal/atomicfile"
	"kith/internal/buildinfo"
	"kith/internal/fallback"
	"kith/internal/wiring"
	"kith/lan"
	"kith/metrics"
	"kith/port"
)

// prepare creates the nodes and the dashboard, and starts nothing.
func (d *Daemon) prepare() error {
	lifetime, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	d.reloader = &reloader{lifetime: lifetime, turn: make(chan struct{}, 1), applied: d.Config}
	d.served = make(map[uint16]servedPort)
	d.addOwnFiles()
	if err := checkAddresses(d.Config); err != nil {
		return err
	}
	if !d.Config.InCluster() {
		if err := checkFiles(d.Config); err != nil {
			return err
		}
		return d.prepareOpen(lifetime)
	}
	how := lenient
	if d.dry {
		how = strict
	}
	if err := d.checkForwards(d.Config, how); err != nil {
		return err
	}
	if err := d.newNode(); err != nil {
		return err
	}
	if !d.uncertified {
		if err := prepareWithFiles(d.Cluster, d.Config); err != nil {
			return err
		}
	}
	if err := d.openServed(d.Config, how); err != nil {
		return err
	}
	if err := d.prepareProxy(); err != nil {
		return err
	}
	if err := d.prepareDash(); err != nil || d.Config.Open == nil {
		return err
	}
	return d.prepareOpen(lifetime)
}

// newNode creates d.Cluster, with the changes of the program.
func (d *Daemon) newNode() error {
	d.Cluster = d.Config.Node()
	d.Cluster.Logger = d.Log
	d.Cluster.Unapplied = nil
	wiring.Of(d.Cluster).ConfigErr = d.reloader.configErr
	if d.Setup == nil {
		return nil
	}
	if err := d.Setup(d.Cluster); err != nil {
		return fmt.Errorf("daemon: setup: %w", err)
	}
	d.Log = cmp.Or(d.Cluster.Logger, d.Log)
	d.Own.AddNode(d.Cluster)
	return nil
}

func (d *Daemon) addOwnFiles() {
	if d.Own == nil {
		d.Own = new(ownfiles.Set)
	}
	d.Own.AddConfig(d.Config)
}

// Prepare checks the files of a script's configuration, and adds to conf.Node() the search on the LAN and the port
// mapping. It adds the node's files to own.
func Prepare(n *cluster.Node, conf *cluster.Config, own *ownfiles.Set) error {
	n.Unapplied = nil
	own.AddConfig(conf)
	return prepareWithFiles(n, conf)
}

// prepareWithFiles does the part of Prepare that needs the certificates and the key.
func prepareWithFiles(n *cluster.Node, conf *cluster.Config) error {
	if err := checkFiles(conf); err != nil {
		return err
	}
	if err := searchLAN(n, conf); err != nil {
		return keyError("ca_cert_file", err)
	}
	key, err := os.ReadFile(ownfiles.Certs(conf.Node()).Key)
	if err == nil && n.NAT == nil { // that of the program comes first
		n.NAT, err = newNAT(conf.NAT, key)
	}
	if err != nil {
		return keyError("nat", err)
	}
	return nil
}

// searchLAN lets a node find members on the local network, if the configuration asks for that. They announce
// a hash of the first CA's public key, so that nodes of other clusters ignore them.
func searchLAN(n *cluster.Node, conf *cluster.Config) error {
	if !conf.LAN {
		return nil
	}
	data, err := os.ReadFile(ownfiles.Certs(conf.Node()).CA)
	if err != nil {
		return err
	}
	all, err := cert.DecodeCerts(data)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(all[0].RawSubjectPublicKeyInfo)
	n.Finders = append(n.Finders, &lan.Discovery{Cluster: fmt.Sprintf("%x", sum[:16]), Optional: len(n.Seeds) > 0, Logger: n.Logger})
	return nil
}

func serveProgram(
	lifetime context.Context, log *slog.Logger, s cluster.Serve, how strictness, net admin.Network,
	handle func(uint16, string, port.Mode, port.Handler) error,
) error {
	h := command.Handler{Args: s.Command, Slots: command.NewSlots(command.DefaultWorkers(), s.Mode), Network: string(net), Losses: &command.Losses{Log: log}}
	if err := command.CheckSecrets(s.Command); err != nil {
		return fmt.Errorf("%w; let the program read the whole URL or token from a file or from the node's environment", err)
	}
	if err := checkProgram(h, how); err != nil {
		return err
	}
	handler := backend.Outlive(lifetime, h)
	if s.MaxAge != 0 {
		handler = port.MaxAge(s.MaxAge, handler)
	}
	return handle(s.Port, s.Name, s.Mode, handler)
}

func (d *Daemon) prepareOpen(lifetime context.Context) error {
	conf, keyFile := d.Config.Open, d.Config.Open.KeyFile
	if d.dry && keyFile != "" && isMissing(keyFile) {
		if err := fallback.Probe(keyFile); err != nil {
			return keyError("open.key_file", err)
		}
		keyFile = ""
	}
	key, err := OpenKey(keyFile, d.note)
	if err != nil {
		return err
	}
	atomicfile.WarnReadableKey(d.Log, keyFile)
	if d.Open, err = opennet.New(conf, key, d.Log); err != nil {
		return keyError("open", err)
	}
	if d.Open.Mesh != nil {
		d.Open.Mesh.BBR = d.Config.BBR
	}
	mapper, err := newNAT(conf.NAT, key.Bytes())
	if err != nil {
		return keyError("open.nat", err)
	}
	if mapper != nil {
		d.Open.Server.NAT = &loggedNAT{NAT: mapper, log: d.Log}
	}
	for i, s := range conf.Serve {
		if err := serveProgram(lifetime, d.Log, s, strict, admin.NetOpen, d.Open.Ports.Handle); err != nil {
			return keyError(fmt.Sprintf("open.serve[%d]", i), err)
		}
	}
	return nil
}

// OpenKey loads the key of a node of an open network, and creates it if the file is missing.
func OpenKey(path string, note func(string, ...any)) (*crypto.PrivateKey, error) {
	key, created, err := opennet.LoadKey(path)
	if errors.Is(err, crypto.ErrBadKey) {
		return nil, exit.With(err, exit.Config, certhint.OpenKey)
	}
	if created && err == nil {
		note("created %s, the key of this node; keep it, because it is the node's identity", path)
	}
	return key, exit.With(err, exit.Config, "")
}

func (d *Daemon) prepareDash() error {
	conf := d.Config
	d.dash = &dash.Server{Node: d.Cluster, Addr: conf.Dash, Hosts: conf.DashHosts, Metrics: metrics.Handler(d.Cluster), Version: buildinfo.Version()}
	if conf.Dash == "" {
		return nil
	}
	return d.prepareDashToken()
}
