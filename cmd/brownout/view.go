package main

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	tea "charm.land/bubbletea/v2"

	"brownout/internal/plan"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/workload"
)

const (
	// time between two redraws, which is also the interval at which the load reports its progress
	frameInterval = 500 * time.Millisecond
	maxKeyLatency = 100 * time.Millisecond // maximum time until the effect of a key press is drawn
	closeTimeout  = 2 * time.Second        // how long to wait for the terminal to accept the remaining output
)

// activeView is the full-screen display that currently controls the terminal, or nil.
var activeView atomic.Pointer[view]

// A liveView is the full-screen display of a run in progress. While it is open, the usual progress lines are buffered.
// They are printed when it closes, so the terminal ends up with the same lines as without the display.
//
// The run only updates the model, and never blocks on the terminal.
type view struct {
	model     *tui.Model
	lines     *progress
	program   *tea.Program
	heal      chan struct{}
	hold      chan struct{} // each value asks the run to extend its current phase, or to end that extension
	startOnce sync.Once
	ended     chan struct{} // closed when the terminal has been restored
}

// newLiveView returns the full-screen display for a run. It reads keys from the terminal in and draws on out.
func newView(p *plan.Plan, label string, lines *progress, in, out *os.File) *view {
	v := &view{
		model: tui.New(p, label), lines: lines, heal: make(chan struct{}, 1), hold: make(chan struct{}, 1),
		ended: make(chan struct{}),
	}
	v.program = tea.NewProgram(&teaModel{view: v},
		tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler(), tea.WithFPS(int(time.Second/maxKeyLatency)))
	return v
}

// attach wraps the callbacks in o, so that the display is shown from the run's first event until the run ends.
func (v *view) attach(o *runner.Options) {
	event := o.Event
	status := o.Status
	ended := o.Ended
	o.Event = func(e run.Event) {
		v.startOnce.Do(func() {
			v.lines.hold()
			activeView.Store(v)
			go v.show()
		})
		event(e)
		v.model.Event(e, time.Now())
	}
	o.Status = func(p workload.Progress) {
		status(p)
		v.model.Load(p, time.Now())
	}
	o.Sample = v.model.Sample
	o.Heal = v.heal
	o.HoldPhase = v.hold
	o.Ended = func() {
		if activeView.Load() == v {
			v.close()
			<-v.ended // wait for the terminal to be restored, because more output follows
		}
		ended()
	}
}

// show controls the terminal until the display is closed or the user quits the run.
func (v *view) show() {
	end, err := v.program.Run()
	v.lines.release()
	close(v.ended)
	activeView.CompareAndSwap(v, nil) // the next run's display may already be active
	if err != nil {
		fmt.Fprintln(v.lines.o.diag, "brownout: the live view failed:", err)
	}
	if w, ok := end.(*teaModel); ok && w.quit {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(os.Interrupt) // raw mode suppresses the SIGINT that Ctrl-C normally sends
		}
	}
}

// close closes the display, and waits up to closeTimeout for the terminal to be restored.
func (v *view) close() {
	go v.program.Quit()
	select {
	case <-v.ended:
	case <-time.After(closeTimeout): // the terminal accepts no more output, for example on a stalled connection
	}
}

// A teaModel adapts a [liveView] to the Model interface of the terminal UI library Bubble Tea.
type teaModel struct {
	*view
	width, height int
	help, quit    bool
}

// A frameMsg signals that it is time to redraw.
type frameMsg struct{}

func nextFrame() tea.Cmd {
	return tea.Tick(frameInterval, func(time.Time) tea.Msg { return frameMsg{} })
}

func (w *teaModel) Init() tea.Cmd { return nextFrame() }

func (w *teaModel) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case frameMsg:
		return w, nextFrame()
	case tea.WindowSizeMsg:
		w.width, w.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		switch msg.String() {
		case "q", "ctrl+c":
			w.quit = true
			return w, tea.Quit
		case "h":
			sendIfNotPending(w.heal)
		case "space", "p":
			sendIfNotPending(w.hold)
		case "?":
			w.help = !w.help
		}
	}
	return w, nil
}

func sendIfNotPending(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default: // a request is already pending
	}
}

func (w *teaModel) View() tea.View {
	text := ""
	if w.help {
		text = tui.Help(w.width, w.height)
	} else {
		text = w.model.Screen(w.width, w.height, time.Now())
	}
	v := tea.NewView(text)
	v.AltScreen = true
	return v
}
