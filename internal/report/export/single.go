package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// single are the formats in which each run has a file of its own, and what writes one: it
// returns how many samples, intervals or operations that are.
var single = map[Format]func(io.Writer, Run) (int, error){
	OpenMetrics: telemetryText,
	HDR:         responseLog,
	EDN:         ednHistory,
}

// writeEach writes a file for each run.
func writeEach(folder string, format Format, runs iter.Seq2[Run, error]) (written []Table, err error) {
	for r, err := range runs {
		if err != nil {
			return written, err
		}
		t, err := writeOne(folder, format, r)
		if err != nil {
			return written, fmt.Errorf("export %s as %s: %w", r.Result.Run, format, err)
		}
		written = append(written, t)
	}
	return written, nil
}

func writeOne(folder string, format Format, r Run) (Table, error) {
	base := r.Result.Run + "." + string(format)
	if base != filepath.Base(base) {
		return Table{}, fmt.Errorf("%s: the run's id is not a file name: use parquet or csv", run.ResultFile)
	}
	name := filepath.Join(folder, base)
	f, err := os.Create(name + ".tmp")
	if err != nil {
		return Table{}, err
	}
	out := bufio.NewWriterSize(f, 1<<18)
	n, err := single[format](out, r)
	if err = errors.Join(err, out.Flush(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return Table{}, err
	}
	return Table{name, n}, nil
}

// interval is how much time a histogram of a log is about; the last one of a phase may have less.
const interval = int64(time.Second)

// responseLog writes the response times of each kind of operation in each second, with
// phase-kind as their tag. Operations count when they were due.
func responseLog(w io.Writer, r Run) (int, error) {
	started, _ := startOf(r.Files) // the log is as good without
	type key struct {
		start int64
		phase string
		kind  history.Kind
	}
	times, ends := map[key]*stats.Hist{}, map[key]int64{}
	ops, _, err := history.ReadFiles(r.Files, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return 0, err
	}
	for i := range ops {
		o := &ops[i]
		at := slices.IndexFunc(r.Result.Phases, func(p run.Phase) bool { return p.Start <= o.Due && o.Due < p.End })
		if o.Phase != "" || at < 0 {
			continue // the last reads are no load
		}
		p := &r.Result.Phases[at]
		k := key{p.Start + (o.Due-p.Start)/interval*interval, p.Name, o.Kind}
		h := times[k]
		if h == nil {
			h = &stats.Hist{}
			times[k], ends[k] = h, min(k.start+interval, p.End)
		}
		h.Record(o.Return - o.Due)
	}
	keys := make([]key, 0, len(times))
	for k := range times {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.kind, b.kind)) })
	log, err := stats.NewLog(w, started, "latency in ns from each operation's due time, by phase-kind; run "+
		strconv.Quote(r.Result.Run))
	if err != nil {
		return 0, err
	}
	for _, k := range keys {
		if err := log.Add(k.phase+"-"+string(k.kind), time.Duration(k.start), time.Duration(ends[k]), times[k]); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}
