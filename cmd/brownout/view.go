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
	frameEvery  = 500 * time.Millisecond // as often as the load tells of itself
	keyWithin   = 100 * time.Millisecond // until what a key does is seen
	closeWithin = 2 * time.Second        // for a terminal to take what is written to it
)

// showing is the view that has the terminal; nil if none does.
var showing atomic.Pointer[view]

// A view shows a run on the whole terminal while it goes on. The lines that are printed
// without it are held back until it closes: then the terminal has the same of them.
//
// The run only tells the model, and never waits for the terminal.
type view struct {
	model   *tui.Model
	lines   *progress
	program *tea.Program
	heal    chan struct{}
	hold    chan struct{} // the phase that is on, or let it go on
	begin   sync.Once
	ended   chan struct{} // closed when the terminal is as it was
}

// newView shows a run at a terminal, which in reads and out writes.
func newView(p *plan.Plan, label string, lines *progress, in, out *os.File) *view {
	v := &view{
		model: tui.New(p, label), lines: lines, heal: make(chan struct{}, 1), hold: make(chan struct{}, 1),
		ended: make(chan struct{}),
	}
	v.program = tea.NewProgram(&window{view: v},
		tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler(), tea.WithFPS(int(time.Second/keyWithin)))
	return v
}

// follow has the view shown from the run's first event until its end.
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
			<-v.ended // what follows is printed
		}
		ended()
	}
}

// show has the terminal until the view is closed, or a person ends the run.
func (v *view) show() {
	end, err := v.program.Run()
	v.lines.release()
	close(v.ended)
	showing.CompareAndSwap(v, nil) // the next run's may be there already
	if err != nil {
		fmt.Fprintln(v.lines.o.talk, "brownout: the live view failed:", err)
	}
	if w, ok := end.(*window); ok && w.quit {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(os.Interrupt) // as a terminal does for Ctrl-C while no program reads its keys
		}
	}
}

// close gives the terminal back, unless that takes too long.
func (v *view) close() {
	go v.program.Quit()
	select {
	case <-v.ended:
	case <-time.After(closeWithin): // the terminal takes no more text, as when a connection stalls
	}
}

// A window is the view as its terminal library wants it.
type window struct {
	*view
	width, height int
	help, quit    bool
}

// A frame is a message that it is time to draw.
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
	default: // asked already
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
