package console

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	tea "charm.land/bubbletea/v2"

	"brownout/internal/plan"
	"brownout/internal/report/text"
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
var activeView atomic.Pointer[LiveView]

// A LiveView is the full-screen display of a run in progress. While it is open, the usual progress lines are buffered.
// They are printed when it closes, so the terminal ends up with the same lines as without the display.
//
// The run only updates the model, and never blocks on the terminal.
type LiveView struct {
	model            *tui.Model
	Caption          string // text to show above the run; may be empty
	progress         *ProgressPrinter
	program          *tea.Program
	healRequests     chan struct{}
	pauseRequests    chan struct{} // each value pauses the run's timeline to extend the current phase, or resumes it
	startOnce        sync.Once
	TerminalRestored chan struct{} // closed when the terminal has been restored
}

// NewLiveView returns the full-screen display for a run. It reads keys from the terminal in and draws on out.
func NewLiveView(p *plan.Plan, label string, lines *ProgressPrinter, in, out *os.File) *LiveView {
	v := &LiveView{
		model: tui.New(p, label), progress: lines, healRequests: make(chan struct{},
			1), pauseRequests: make(chan struct{}, 1),
		TerminalRestored: make(chan struct{}),
	}
	v.program = tea.NewProgram(&teaModel{LiveView: v},
		tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler(), tea.WithFPS(int(time.Second/maxKeyLatency)))
	return v
}

// Attach wraps the callbacks in o, so that the display is shown from the run's first event until the run ends.
func (v *LiveView) Attach(o *runner.Options) {
	event := o.Event
	status := o.Status
	ended := o.OnExecutionEnded
	o.Event = func(e run.Event) {
		v.startOnce.Do(func() {
			v.progress.StartBuffering()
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
	o.OnSample = v.model.AddSample
	o.Heal = v.healRequests
	o.ExtendPhase = v.pauseRequests
	o.OnExecutionEnded = func() {
		if activeView.Load() == v {
			v.Close()
			<-v.TerminalRestored // wait for the terminal to be restored, because more output follows
		}
		ended()
	}
}

// show controls the terminal until the display is closed or the user quits the run.
func (v *LiveView) show() {
	end, err := v.program.Run()
	v.progress.StopBuffering()
	close(v.TerminalRestored)
	activeView.CompareAndSwap(v, nil) // the next run's display may already be active
	if err != nil {
		fmt.Fprintln(v.progress.Output.ErrOut, "brownout: the live view failed:", err)
	}
	if w, ok := end.(*teaModel); ok && w.quitRequested {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(os.Interrupt) // raw mode suppresses the SIGINT that Ctrl-C normally sends
		}
	}
}

// Close closes the display, and waits up to closeTimeout for the terminal to be restored.
func (v *LiveView) Close() {
	go v.program.Quit()
	select {
	case <-v.TerminalRestored:
	case <-time.After(closeTimeout): // the terminal accepts no more output, for example on a stalled connection
	}
}

// A teaModel adapts a [LiveView] to the Model interface of the terminal UI library Bubble Tea.
type teaModel struct {
	*LiveView
	width, height           int
	showHelp, quitRequested bool
}

// A frameMsg signals that it is time to redraw.
type frameMsg struct{}

func scheduleNextFrame() tea.Cmd {
	return tea.Tick(frameInterval, func(time.Time) tea.Msg { return frameMsg{} })
}

func (m *teaModel) Init() tea.Cmd { return scheduleNextFrame() }

func (m *teaModel) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case frameMsg:
		return m, scheduleNextFrame()
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		switch msg.String() {
		case "q", "ctrl+c":
			m.quitRequested = true
			return m, tea.Quit
		case "h":
			sendIfNotPending(m.healRequests)
		case "space", "p":
			sendIfNotPending(m.pauseRequests)
		case "?":
			m.showHelp = !m.showHelp
		}
	}
	return m, nil
}

func sendIfNotPending(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default: // a request is already pending
	}
}

func (m *teaModel) View() tea.View {
	screen := ""
	if m.showHelp {
		screen = tui.RenderHelp(m.width, m.height)
	} else {
		caption := fitCaption(m.Caption, m.width, m.height)
		screen = caption + m.model.Render(m.width, m.height-strings.Count(caption, "\n"), time.Now())
	}

	v := tea.NewView(screen)
	v.AltScreen = true
	return v
}

// fitCaption returns the lines of a caption and an empty line, or "" if they would crowd out the run's charts.
func fitCaption(caption string, width, height int) string {
	const minRunHeight = 15
	if caption == "" {
		return ""
	}

	if width < DefaultWidth {
		caption = text.Wrap(strings.Join(strings.Fields(caption), " "), width, 0) + "\n"
	}
	caption += "\n"
	if height-strings.Count(caption, "\n") < minRunHeight {
		return ""
	}
	return caption
}
