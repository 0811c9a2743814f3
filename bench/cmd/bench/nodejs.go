package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"kith/bench/load"
	"kith/bench/report"
)

// nodeCases are cells of cmd/matrix, after their prefix.
var nodeCases = []string{
	report.NodeJS, report.NodeBatches, report.NodeAwaited, "node/service/64B/1000", "node/service/64B/1",
	"node/publish/64B/1000", "node/publish/64B/1", "node/echo/64B/1",
	report.NodeSendBursts, report.NodeUnreliableBursts, report.NodePublishBursts,
	"node/send/64B/single", "node/unreliable/64B/single", report.NodePublishSingle,
}

// nodeSystems maps the systems of cmd/matrix to those of the pages.
var nodeSystems = map[string]string{"node": "kith", "p2pnat": "kith-p2pnat", "run": "kith-run", "nats.js": "nats"}

// measureNodeJS runs cmd/matrix, which measures all systems in each round.
func (s *settings) measureNodeJS(ctx context.Context) ([]report.Result, error) {
	var cells []string
	for _, name := range nodeCases {
		if s.only == nil || s.only.MatchString(name+" kith") {
			cells = append(cells, strings.TrimPrefix(name, "node/"))
		}
	}
	if len(cells) == 0 {
		return nil, nil
	}
	args := []string{"run", "./cmd/matrix", "-json", "-rounds", strconv.Itoa(s.rounds), "-time", s.time.String(), "-only", " (node|p2pnat|run)$"}
	cmd := exec.CommandContext(ctx, "go", append(args, cells...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	var run report.Report
	if err := errors.Join(err, json.Unmarshal(out, &run)); err != nil {
		return nil, fmt.Errorf("cmd/matrix: %w", err)
	}
	for i := range run.Results {
		r := &run.Results[i]
		r.Case, r.System = "node/"+r.Case, nodeSystems[r.System]
		r.Values = load.Values{load.CPU: r.Values[load.CPU], load.Rate: r.Values[load.Rate]}
	}
	return run.Results, nil
}
