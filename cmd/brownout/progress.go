package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"strings"
	"sync"

	"brownout/internal/report/text"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/workload"
)

// A progressPrinter prints one line per event of a run and, on a terminal, a status line that is redrawn.
type progress struct {
	mu    sync.Mutex
	o     *output
	label string // prefix of each line, if the command makes several runs
	drawn bool   // whether the status line is currently on the terminal

	holding bool // whether lines are collected in buffer instead of being printed
	held    bytes.Buffer
}

// newProgressPrinter returns the progress printer of a run. label identifies the run if a command makes several runs.
func newProgress(o *output, label string) *progress {
	if label != "" {
		label += "  "
	}
	return &progress{o: o, label: label}
}

// event prints a line for an event, unless the event is too minor to show.
func (p *progress) event(e run.Event) {
	line := tui.BriefLine(e)
	if p.o.term.Details {
		line = tui.Line(e)
	}
	if line == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	w := p.o.diag
	if p.holding {
		w = &p.held
	}
	at := "" // events before the load get no timestamp, because the run's clock starts with the load
	if e.T > 0 {
		at = fmt.Sprintf("%.1fs", float64(e.T)/1e9)
	}
	line = fmt.Sprintf("%8s  %s%s", at, p.label, quoteLog(line))
	if !strings.Contains(line, "\n") { // do not wrap a log excerpt
		line = text.Wrap(line, p.o.diagWidth, 14)
	}
	fmt.Fprintln(w, line)
}

// startBuffering buffers all further lines until stopBuffering is called, so that the full-screen display can use the
// terminal.
func (p *progress) hold() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.holding = true
}

// stopBuffering prints the buffered lines, and lets further lines be printed immediately.
func (p *progress) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holding = false
	_, _ = p.held.WriteTo(p.o.diag) // ignore the error: the terminal may have been closed
}

// load shows the load's throughput, latency and requests in flight in the status line.
func (p *progress) load(l workload.Progress) {
	p.status(fmt.Sprintf("%6.0f op/s  p50 %v  p99 %v  in flight %d", l.OKPerS,
		text.Duration(int64(l.P50)), text.Duration(int64(l.P99)), l.InFlight))
}

// status redraws the status line, or erases it if text is empty. It prints nothing unless the output is a terminal.
func (p *progress) status(text string) {
	if !p.o.tty {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holding {
		return
	}
	p.erase()
	if text == "" {
		return
	}
	line := "          " + p.label + text
	if p.o.diagWidth > 0 { // truncate the line, because a wrapped line cannot be erased
		line = fmt.Sprintf("%.*s", p.o.diagWidth-1, line)
	}
	fmt.Fprint(p.o.diag, line)
	p.drawn = true
}

func (p *progress) done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
}

// eraseLocked erases the status line if it is visible. The caller must hold p.mu.
func (p *progress) erase() {
	if p.drawn {
		p.o.redraw("")
		p.drawn = false
	}
}
