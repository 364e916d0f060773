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
	frameEvery  = 500 * time.Millisecond // the same interval at which the load reports its progress
	keyWithin   = 100 * time.Millisecond // maximum time until the effect of a key press is drawn
	closeWithin = 2 * time.Second        // how long to wait for the terminal to accept the remaining output
)

// activeView is the view that currently controls the terminal, or nil.
var showing atomic.Pointer[view]

// A view is the full-screen live display of a run. While it is open, the usual progress lines are buffered. They are
// printed when it closes, so the terminal ends up with the same lines as without the view.
//
// The run only updates the model, and never blocks on the terminal.
type view struct {
	model   *tui.Model
	lines   *progress
	program *tea.Program
	heal    chan struct{}
	hold    chan struct{} // each value holds or releases the current phase
	begin   sync.Once
	ended   chan struct{} // closed when the terminal has been restored
}

// newView returns a view for a run. It reads keys from the terminal in and draws on out.
func newView(p *plan.Plan, label string, lines *progress, in, out *os.File) *view {
	v := &view{
		model: tui.New(p, label), lines: lines, heal: make(chan struct{}, 1), hold: make(chan struct{}, 1),
		ended: make(chan struct{}),
	}
	v.program = tea.NewProgram(&window{view: v},
		tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler(), tea.WithFPS(int(time.Second/keyWithin)))
	return v
}

// attach wraps the callbacks in o, so that the view is shown from the run's first event until its end.
func (v *view) follow(o *runner.Options) {
	event := o.Event
	status := o.Status
	ended := o.Ended
	o.Event = func(e run.Event) {
		v.begin.Do(func() {
			v.lines.hold()
			showing.Store(v)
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
		if showing.Load() == v {
			v.close()
			<-v.ended // wait for the terminal to be restored, because more output follows
		}
		ended()
	}
}

// show controls the terminal until the view is closed or the user quits the run.
func (v *view) show() {
	end, err := v.program.Run()
	v.lines.release()
	close(v.ended)
	showing.CompareAndSwap(v, nil) // the next run's view may already be active
	if err != nil {
		fmt.Fprintln(v.lines.o.talk, "brownout: the live view failed:", err)
	}
	if w, ok := end.(*window); ok && w.quit {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(os.Interrupt) // raw mode suppresses the SIGINT that Ctrl-C normally sends
		}
	}
}

// close closes the view, and waits up to closeTimeout for the terminal to be restored.
func (v *view) close() {
	go v.program.Quit()
	select {
	case <-v.ended:
	case <-time.After(closeWithin): // the terminal accepts no more output, for example on a stalled connection
	}
}

// A teaModel adapts a view to Bubble Tea's Model interface.
type window struct {
	*view
	width, height int
	help, quit    bool
}

// A frameMsg signals that it is time to redraw.
type frame struct{}

func nextFrame() tea.Cmd {
	return tea.Tick(frameEvery, func(time.Time) tea.Msg { return frame{} })
}

func (w *window) Init() tea.Cmd { return nextFrame() }

func (w *window) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case frame:
		return w, nextFrame()
	case tea.WindowSizeMsg:
		w.width, w.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		switch msg.String() {
		case "q", "ctrl+c":
			w.quit = true
			return w, tea.Quit
		case "h":
			ask(w.heal)
		case "space", "p":
			ask(w.hold)
		case "?":
			w.help = !w.help
		}
	}
	return w, nil
}

func ask(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default: // a request is already pending
	}
}

func (w *window) View() tea.View {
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
