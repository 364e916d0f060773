package export

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/stats"
)

// perRunWriters maps each format that has one file per run to its writer. A writer gets a directory for temporary
// files, and returns the number of samples, intervals, operations or stacks.
var perRunWriters = map[Format]func(w io.Writer, r Run, dir string) (int, error){
	OpenMetrics:  writeOpenMetrics,
	HDR:          writeLatencyLog,
	EDN:          writeEDNHistory,
	Pprof:        writePprofProfile,
	FoldedStacks: writeFoldedStacks,
	Porcupine:    writePorcupinePage,
}

// writePerRunFiles writes a file for each run.
func writePerRunFiles(folder string, format Format, runs iter.Seq2[Run, error]) (written []WrittenFile, err error) {
	for r, err := range runs {
		if err != nil {
			return written, err
		}
		t, err := writeRunFile(folder, format, r)
		if err != nil {
			return written, fmt.Errorf("export %s as %s: %w", r.Result.Run, format, err)
		}
		written = append(written, t)
	}
	return written, nil
}

func writeRunFile(folder string, format Format, r Run) (WrittenFile, error) {
	base := r.Result.Run + "." + string(format)
	if format == Porcupine {
		base = fmt.Sprintf("%s.%.100s%s", r.Result.Run, url.QueryEscape(r.keyToDraw()), run.PorcupineSuffix)
	}
	if base != filepath.Base(base) {
		return WrittenFile{}, fmt.Errorf("%s: the run's id is not a file name: use parquet or csv", run.ResultFile)
	}
	name := filepath.Join(folder, base)
	written := WrittenFile{File: name}
	err := owner.WriteAtomically(name, func(f *os.File) (err error) {
		out := bufio.NewWriterSize(f, 1<<18)
		written.Rows, err = perRunWriters[format](out, r, folder)
		return errors.Join(err, out.Flush())
	})
	return written, err
}

// histogramInterval is the period that one histogram of a latency log covers. The last histogram of a phase may cover
// less.
const histogramInterval = int64(time.Second)

// writeLatencyLog writes an HdrHistogram log with a latency histogram for each operation kind and second, tagged
// PHASE-KIND. An operation belongs to the second in which it was due.
func writeLatencyLog(w io.Writer, r Run, _ string) (n int, err error) {
	table, err := history.ReadTable(r.Files, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, table.Close()) }()
	started, _ := wallClockStart(r.Files) // The start time is optional in the log.
	log, err := stats.NewLog(w, started, "latency in ns from each operation's due time, by phase-kind; run "+
		strconv.Quote(r.Result.Run))
	if err != nil {
		return 0, err
	}
	var planned plan.Plan
	_ = run.ReadJSON(r.Files, run.PlanFile, &planned) // The rule has a default for the timeout.
	rule := opstats.LatencyRule{Timeout: int64(planned.Load.Timeout)}

	for _, p := range r.Result.Phases {
		for start := p.Start; start < p.End; start += histogramInterval {
			end := min(start+histogramInterval, p.End)
			times := map[history.Kind]*stats.Hist{}
			for o := range table.During(start, end) {
				latency := rule.Latency(o)
				if o.Due < start || o.Due >= end || latency.Ending == opstats.Refused {
					continue
				}
				if times[o.Kind] == nil {
					times[o.Kind] = &stats.Hist{}
				}
				times[o.Kind].Record(latency.NS)
			}
			for _, kind := range slices.Sorted(maps.Keys(times)) {
				tag := p.Name + "-" + string(kind)
				if err := log.Add(tag, time.Duration(start), time.Duration(end), times[kind]); err != nil {
					return 0, err
				}
			}
			n += len(times)
		}
	}
	return n, nil
}
