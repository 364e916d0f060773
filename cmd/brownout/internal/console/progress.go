package console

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

// A ProgressPrinter prints one line per event of a run and, on a terminal, a status line that is redrawn.
type ProgressPrinter struct {
	mu            sync.Mutex
	Output        *Output
	label         string // prefix of each line, if the command makes several runs
	statusVisible bool   // whether the status line is currently on the terminal

	buffering bool // whether lines are collected in buffer instead of being printed
	buffer    bytes.Buffer
}

// NewProgressPrinter returns the progress printer of a run. label identifies the run if a command makes several runs.
func NewProgressPrinter(o *Output, label string) *ProgressPrinter {
	if label != "" {
		label += "  "
	}
	return &ProgressPrinter{Output: o, label: label}
}

// PrintEvent prints a line for an event, unless the event is too minor to show.
func (p *ProgressPrinter) PrintEvent(e run.Event) {
	line := tui.BriefEventLine(e)
	if p.Output.Term.Details {
		line = tui.EventLine(e)
	}
	if line != "" {
		p.printLine(e.T, line)
	}
}

// PrintNote prints a line that has no time in the run.
func (p *ProgressPrinter) PrintNote(note string) { p.printLine(0, note) }

func (p *ProgressPrinter) printLine(t int64, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.eraseLocked()
	w := p.Output.ErrOut
	if p.buffering {
		w = &p.buffer
	}
	at := "" // events before the load get no timestamp, because the run's clock starts with the load
	if t > 0 {
		at = fmt.Sprintf("%.1fs", float64(t)/1e9)
	}
	line = fmt.Sprintf("%8s  %s%s", at, p.label, QuoteLog(line))
	message, excerpt, hasExcerpt := strings.Cut(line, "\n")
	fmt.Fprintln(w, text.Wrap(message, p.Output.ErrOutWidth, 14))
	if hasExcerpt { // do not wrap a log excerpt
		fmt.Fprintln(w, excerpt)
	}
}

// StartBuffering buffers all further lines until StopBuffering is called, so that the full-screen display can use the
// terminal.
func (p *ProgressPrinter) StartBuffering() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.eraseLocked()
	p.buffering = true
}

// StopBuffering prints the buffered lines, and lets further lines be printed immediately.
func (p *ProgressPrinter) StopBuffering() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.buffering = false
	_, _ = p.buffer.WriteTo(p.Output.ErrOut) // ignore the error: the terminal may have been closed
}

// ShowLoad shows the load's throughput, latency and requests in flight in the status line.
func (p *ProgressPrinter) ShowLoad(l workload.Progress) {
	p.setStatus(fmt.Sprintf("%6.0f op/s  p50 %v  p99 %v  in flight %d", l.OKPerS,
		text.FormatBounded(l.P50, l.AtLeastFrom), text.FormatBounded(l.P99, l.AtLeastFrom), l.InFlight))
}

// setStatus redraws the status line, or erases it if text is empty. It prints nothing unless the output is a terminal.
func (p *ProgressPrinter) setStatus(text string) {
	if text != "" {
		text = "          " + p.label + text
	}
	p.DrawStatus(text)
}

// DrawStatus is like [ProgressPrinter.setStatus] for a whole line, which gets no indentation or label.
func (p *ProgressPrinter) DrawStatus(line string) {
	if !p.Output.CanRedraw {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.buffering {
		return
	}
	p.eraseLocked()
	if line == "" {
		return
	}
	if p.Output.ErrOutWidth > 0 { // truncate the line, because a wrapped line cannot be erased
		line = fmt.Sprintf("%.*s", p.Output.ErrOutWidth-1, line)
	}
	fmt.Fprint(p.Output.ErrOut, line)
	p.statusVisible = true
}

func (p *ProgressPrinter) ClearStatus() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.eraseLocked()
}

// eraseLocked erases the status line if it is visible. The caller must hold p.mu.
func (p *ProgressPrinter) eraseLocked() {
	if p.statusVisible {
		p.Output.Redraw("")
		p.statusVisible = false
	}
}
