// Command page publishes the results of benchmarks. Run it in the directory of its module:
//
//	go run ./cmd/page                                  after a change to a text in package report
//	go run ./cmd/page run.json...                      after cmd/bench, services, wan, idle, start or mesh with -json
//	go run ./cmd/page -note 'The machine was busy.' run.json
//
// Each file replaces the earlier results of its cases in results.json. From these results, the command
// writes docs/BENCHMARKS.md, docs/charts, bench/RESULTS.md, bench/README.md and the figures of the main README.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"kith/bench/report"
)

func main() {
	note := flag.String("note", "", "a `sentence` that the page shows beside the new runs")
	flag.Parse()
	if err := publish("..", flag.Args(), *note); err != nil {
		fmt.Fprintln(os.Stderr, "page: error:", err)
		os.Exit(1)
	}
}

// publish saves the results before it writes the pages, so they are kept if a text no longer fits them.
func publish(root string, runs []string, note string) error {
	if note != "" && len(runs) == 0 {
		return errors.New("-note needs the file of a run")
	}
	archive, err := report.ReadArchive(filepath.Join(root, report.ArchiveFile))
	if err != nil {
		return fmt.Errorf("read the published results (run the command in the directory bench): %w", err)
	}
	for _, file := range runs {
		run, err := report.ReadReport(file)
		if err != nil {
			return err
		}
		run.Note = note
		if archive, err = archive.Add(run); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	data, err := archive.Encode()
	if err != nil {
		return err
	}
	if err := write(root, report.ArchiveFile, data); err != nil {
		return err
	}
	files, err := pages(root, archive)
	if err != nil {
		return fmt.Errorf("%w\nthe results are saved; correct the template in bench/report, then run: go run ./cmd/page", err)
	}
	for name, data := range files {
		if err := write(root, name, data); err != nil {
			return err
		}
	}
	return nil
}

// pages returns all generated files, including the main README.
func pages(root string, archive report.Archive) (map[string][]byte, error) {
	files, err := archive.Files()
	if err != nil {
		return nil, err
	}
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		return nil, err
	}
	files["README.md"], err = archive.Readme(readme)
	return files, err
}

func write(root, name string, data []byte) error {
	file := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o666)
}
