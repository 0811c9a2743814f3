//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// reload restricts narrowPort to one member, offers the node an invalid file, and restores the original one.
// The long connections show that none of this disturbs the entries of serve and forward.
func (s *soak) reload(m *member, _ time.Duration) error {
	others := s.others(m)
	admitted, excluded := others[0], others[1]
	original, err := os.ReadFile(m.configFile())
	if err != nil {
		return err
	}
	restricted, err := admitOnly(original, admitted)
	if err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return s.awaitReplies(excluded, m, 1) }, // the rule must also reach a port that is open
		func() error { return m.applyRules(restricted) },
		func() error { return s.awaitRejection(excluded, m) },
		m.offerInvalidFile,
		func() error { return s.awaitRejection(excluded, m) },
		func() error { return s.awaitReplies(admitted, m, 1) },
		func() error { return m.applyRules(original) },
		func() error { return s.awaitReplies(excluded, m, 1) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func admitOnly(config []byte, m *member) ([]byte, error) {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(config, &keys); err != nil {
		return nil, err
	}
	keys["allow"] = fmt.Appendf(nil, `{"%d": [%q]}`, narrowPort, m.name)
	return json.Marshal(keys)
}

func (m *member) configFile() string { return m.name + "/kith.json" }

func (m *member) reloadFrom(config []byte) ([]byte, error) {
	if err := os.WriteFile(m.configFile(), config, 0o600); err != nil {
		return nil, err
	}
	return m.current.do("POST", "reload", nil)
}

func (m *member) applyRules(config []byte) error {
	answer, err := m.reloadFrom(config)
	if err != nil {
		return err
	}
	var doc struct {
		Applied, Restart []string
		CertificateError string
	}
	if err := json.Unmarshal(answer, &doc); err != nil {
		return err
	}
	if !slices.Equal(doc.Applied, []string{"allow"}) || len(doc.Restart) > 0 || doc.CertificateError != "" {
		return violation("only allow has changed, but the reload reports %+v", doc)
	}
	return nil
}

func (m *member) offerInvalidFile() error {
	_, err := m.reloadFrom([]byte(`{"allow": {`))
	if _, rejected := errors.AsType[*nodeError](err); !rejected {
		return violation("the reload of an invalid file has the error %v", err)
	}
	return nil
}

// awaitRejection repeats calls that fail in other ways, but a single reply fails the test.
func (s *soak) awaitRejection(from, to *member) error {
	return s.await(to.name+" does not reject "+from.name, func() error {
		outcome := s.callNarrow(from, to)
		if outcome == answered {
			s.fail("%s answers %s after a reload has excluded it", to.name, from.name)
		}
		if outcome != "ENOTALLOWED" {
			return errors.New(outcome)
		}
		return nil
	})
}
