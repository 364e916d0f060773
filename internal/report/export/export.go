// Package export writes recorded runs in formats that other programs read.
//
// The Parquet and CSV formats write tables. Each table is one file for all runs, with a column for each field of its
// row type. The other formats write one file per run.
package export

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"
	"reflect"
	"slices"

	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// A Format is an export file format.
type Format string

// The supported export formats.
const (
	Parquet      Format = "parquet"
	CSV          Format = "csv"
	OpenMetrics  Format = "openmetrics" // telemetry, for Prometheus
	HDR          Format = "hlog"        // latencies, for HdrHistogram's tools
	EDN          Format = "edn"         // histories, for Jepsen's and Knossos' checkers
	Pprof        Format = "pprof"       // sampled stacks, for go tool pprof
	FoldedStacks Format = "folded"      // sampled stacks, for flame graph tools
	Porcupine    Format = "porcupine"   // porcupine's visualization of one key, for a browser
)

// Formats lists all formats.
var Formats = []Format{Parquet, CSV, OpenMetrics, HDR, EDN, Pprof, FoldedStacks, Porcupine}

// Check returns an error if the format is unknown.
func (f Format) Check() error {
	if !slices.Contains(Formats, f) {
		return fmt.Errorf("format %q: want one of %v", f, Formats)
	}
	return nil
}

// A Run holds the files and the result of one recorded run.
type Run struct {
	Files  fs.FS // the run's directory
	Result run.Result
	Key    string // the key that the format [Porcupine] shows; the default is that of the first violation
}

// A WrittenFile describes one file that an export has written.
type WrittenFile struct {
	File string `json:"file"`
	Rows int    `json:"rows"` // number of rows, samples, histograms, operations or stacks
}

// Write exports runs into a directory, which it creates if needed. For a table format, it replaces either all existing
// tables or, on an error, none of them.
func Write(folder string, format Format, runs iter.Seq2[Run, error]) ([]WrittenFile, error) {
	if err := format.Check(); err != nil {
		return nil, err
	}
	if err := owner.MkdirAll(folder, 0o755); err != nil {
		return nil, err
	}
	if perRunWriters[format] != nil {
		return writePerRunFiles(folder, format, runs)
	}
	t := &tableSet{}
	err := t.create(folder, format)
	for r, runErr := range runs {
		if err != nil {
			break
		}
		if err = runErr; err == nil {
			err = t.add(r)
		}
	}
	var written []WrittenFile
	for _, f := range t.files {
		err = errors.Join(err, f.finish())
	}
	for _, f := range t.files {
		if err != nil {
			f.discard()
			continue
		}
		var table WrittenFile
		if table, err = f.publish(); err == nil {
			written = append(written, table)
		}
	}
	return written, err
}

// A tableSet holds all tables of one export while they are being written.
type tableSet struct {
	runs       *table[runRow]
	operations *table[operationRow]
	stages     *table[stageRow]
	telemetry  *table[sampleRow]
	events     *table[eventRow]
	faults     *table[faultRow]
	load       *table[loadRow]
	actions    *table[actionRow]
	resources  *table[resourceRow]

	files []tableFile // all of the tables above
}

func (t *tableSet) create(folder string, format Format) error {
	return errors.Join(
		createTable(t, &t.runs, folder, "runs", format),
		createTable(t, &t.operations, folder, "operations", format),
		createTable(t, &t.stages, folder, "stages", format),
		createTable(t, &t.telemetry, folder, "telemetry", format),
		createTable(t, &t.events, folder, "events", format),
		createTable(t, &t.faults, folder, "faults", format),
		createTable(t, &t.load, folder, "load", format),
		createTable(t, &t.actions, folder, "actions", format),
		createTable(t, &t.resources, folder, "resources", format),
	)
}

// createTable creates the named table, stores it in *to, and adds it to the files of t.
func createTable[Row any](t *tableSet, to **table[Row], folder, name string, format Format) error {
	row := reflect.TypeFor[Row]()
	path := filepath.Join(folder, name+"."+string(format))
	if err := owner.CheckReplaceable(path, tableMark(format, row)); err != nil {
		return err
	}

	made, err := newTable[Row](folder, name, format, row)
	if err != nil {
		return err
	}
	*to = made
	t.files = append(t.files, made)
	return nil
}

// add writes the rows of one run.
func (t *tableSet) add(r Run) error {
	for _, part := range []struct {
		name string
		add  func(Run) error
	}{
		{"phases", t.addPhases},
		{"operations", t.addOperations},
		{"stages", t.addStages},
		{"telemetry", t.addTelemetry},
		{"events", t.addEvents},
		{"faults", t.addFaults},
		{"load", t.addLoad},
		{"actions", t.addActions},
		{"resources", t.addResources},
	} {
		if err := part.add(r); err != nil {
			return fmt.Errorf("export %s of %s: %w", part.name, r.Result.Run, err)
		}
	}
	return nil
}
