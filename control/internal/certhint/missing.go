package certhint

import (
	"path/filepath"
	"slices"
	"strings"

	"kith/cert"
)

// Missing returns the hint for a node of whose CA, certificate and key some do not exist, or "".
func Missing(f *cert.Files) string {
	const relative = "paths are relative to the current directory; "
	var missing []string
	for _, path := range []string{f.CA, f.Cert, f.Key} {
		if path != "" && !exists(path) && !slices.Contains(missing, path) {
			missing = append(missing, path)
		}
	}
	switch command := Create(f); {
	case len(missing) == 0:
		return ""
	case command == "":
		return relative + "copy " + strings.Join(missing, " and ") + " from the machine of the CA"
	case exists(f.CA):
		return relative + "if the node is new, run " + command
	default:
		return relative + "to join a cluster, copy the files from the machine of its CA; to begin a new one, run " + command
	}
}

// Create returns a command for a shell that creates the missing files of a node. It is empty if there is
// none: if the node has only its key or only its certificate, a new pair would overwrite that, and a new CA
// would not fit an existing certificate.
func Create(f *cert.Files) string {
	if f.CA == "" || exists(f.Cert) || exists(f.Key) {
		return ""
	}
	dir, name := cert.Dir{Path: filepath.Dir(f.CA)}, stem(f.Cert)
	crt, key, flags := dir.CertPath(name), dir.KeyPath(name), " --dir "+quote(dir.Path)
	newCA := !exists(f.CA) && !exists(dir.CAPath()) && !exists(dir.CAKeyPath())
	issued := exists(crt) && exists(key)
	isHalfPair := exists(crt) != exists(key)
	cannotIssue := !issued && !newCA && !exists(dir.CAKeyPath())
	hasLostCA := issued && newCA
	if isHalfPair || cannotIssue || hasLostCA {
		return ""
	}
	s := script{dir: dir.Path}
	if newCA {
		s.add("kith certs ca" + flags)
	}
	if !exists(f.CA) {
		s.copy(dir.CAPath(), f.CA)
	}
	if !issued {
		s.add("kith certs node " + quote(name) + flags)
	}
	switch both := filepath.Clean(f.Cert); {
	case both != filepath.Clean(f.Key):
		s.copy(crt, f.Cert)
		s.copy(key, f.Key)
	case both == crt || both == key:
		return ""
	default:
		s.mkdir(both)
		s.add("(umask 077; cat " + quote(crt) + " " + quote(key) + " > " + quote(both) + ")")
	}
	return strings.Join(s.steps, " && ")
}

// A script is a list of commands. kith certs chooses the names of its files, so they may have to be copied.
type script struct {
	dir   string // which kith certs creates
	steps []string
}

func (s *script) add(step string) {
	if !slices.Contains(s.steps, step) {
		s.steps = append(s.steps, step)
	}
}

func (s *script) mkdir(file string) {
	if dir := filepath.Dir(file); dir != s.dir && !exists(dir) {
		s.add("mkdir -p " + quote(dir))
	}
}

func (s *script) copy(created, wanted string) {
	if wanted = filepath.Clean(wanted); created != wanted {
		s.mkdir(wanted)
		s.add("cp " + quote(created) + " " + quote(wanted))
	}
}
