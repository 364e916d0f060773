package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"brownout/internal/clock"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/capture"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/workload"
)

const (
	pollInterval = 10 * time.Millisecond
	// quietPollInterval is the slower interval for reading captured packets. It applies while the tool runs normally
	// and sends few packets.
	quietPollInterval = 50 * time.Millisecond
	quietPacketLimit  = 50 // quietPollInterval applies after a poll that captured fewer packets than this
	progressInterval  = 500 * time.Millisecond

	// A process of the tool counts as working once it has run for minWorkingTime and one of its requests has succeeded.
	minWorkingTime   = 500 * time.Millisecond
	maxStartAttempts = 6                // how often the tool may exit before it completes its first request
	startTimeout     = 30 * time.Second // limits the wait for the first successful request

	minBackoff      = 100 * time.Millisecond
	maxBackoff      = time.Second
	stopGracePeriod = time.Second
	// lastSummaryTimeout limits how long to wait after the end of the timeline for the tool's last summary line.
	lastSummaryTimeout = 15 * time.Second

	// minRestartGap is the shortest pause between two processes of the tool that is recorded as a stall of the load.
	minRestartGap = 100 * time.Millisecond
	// maxRestartGaps limits how many pauses between two processes of the tool are recorded.
	maxRestartGaps     = 5000
	maxCleanExitEvents = 20 // maximum number of events for exits with code 0; the report still counts all exits
	linkDevice         = "eth0"
)

// Options describes how to run a load tool.
type Options struct {
	Load           plan.Load
	TimelineLength time.Duration // length of the timeline
	Dir            string        // run directory
	Shell          Shell
	Nodes          map[netip.Addr]string
	Emit           func(run.Event)
	// Command returns the command for each start of the tool. Its argument is the time until the end of the timeline.
	Command func(left time.Duration) Command
}

// A StartupError reports that the load tool failed to start: it never completed a request.
type StartupError struct{ Why, Output string }

func (e *StartupError) Error() string { return "the load tool " + e.Why + e.Excerpt().String() }

// Excerpt returns the end of the tool's output, which the error message quotes.
func (e *StartupError) Excerpt() run.Excerpt {
	return run.Excerpt{Source: run.ExcerptFromOutput, Tail: e.Output}
}

// A Load runs the user's load tool, restarts it when it exits, and records its requests.
type Load struct {
	Options
	createdAt time.Time
	parser    *outputParser // nil if the output is ignored
	log       *boundedLog
	// socket captures the tool's traffic. It is nil once the tool's output supplies the latency of each request.
	socket *capture.Socket
	link   *linkTracker
	cancel context.CancelFunc
	ready  chan struct{} // closed once the tool has started and completes requests
	done   chan struct{} // closed when the tool has stopped and failure is set
	finish func() error

	requestRecorder // the recorder's mutex also guards the fields below
	failure         error
	report          run.Tool
	restartGaps     []run.Span
	progress        workload.Progress
	process         *process // nil between an exit and the restart
	usedCPU         time.Duration

	// Only the supervising goroutine uses the fields below.
	maskedLog *secret.Writer // masks secrets and writes to log
	tail      *TailWriter
	lines     *lineWriter
	startedAt time.Duration
	restartAt time.Duration
	// gapStart is the time at which the tool last exited with code 0 after successful requests. The pause until its
	// restart is not the target's fault. gapStart is 0 outside such a pause.
	gapStart  time.Duration
	backoff   time.Duration
	exitCount int
	// working is true once any process of the tool has completed requests; see [Load.markWorking].
	working bool
	paused  bool
}

// Start starts the tool and returns once the tool completes requests, so that its start-up is not part of the timeline.
// If the tool never completes a request, the error is a [*StartupError]. The caller must call [Load.Finish] unless the
// returned load is nil.
func Start(ctx context.Context, o Options) (*Load, error) {
	l := &Load{Options: o, createdAt: time.Now(), ready: make(chan struct{}), done: make(chan struct{})}
	l.spoolPath = filepath.Join(o.Dir, run.SpoolFile)
	l.source = run.FromLink
	l.timelineStart = never
	l.timelineEnd = never
	var err error
	// When two loads take turns, the tool is paused during the other load's time slices. That would inflate the
	// latencies that it prints, so its output is not parsed.
	if o.Load.Tool.Output.Format != plan.OutputIgnored && o.Load.Turns == nil {
		if l.parser, err = newOutputParser(o.Load.Tool.Output); err != nil {
			return nil, err
		}
	}
	if err := l.openLogAndCapture(); err != nil {
		return nil, err
	}
	unansweredAfter := o.Load.Timeout
	if o.Load.IsSteered() { // a request that the test has abandoned is an error, however long it might have waited
		unansweredAfter = min(unansweredAfter, trafficRequestTimeout)
	}
	l.link = newLinkTracker(o.Nodes, unansweredAfter, func(r request) { l.add(run.FromLink, r) })
	l.finish = sync.OnceValue(l.writeHistory)
	var running context.Context
	running, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go l.supervise(running)
	if o.Load.IsSteered() { // such a tool starts with the timeline
		return l, nil
	}
	select {
	case <-l.ready:
		return l, nil
	case <-l.done:
		return l, l.failure
	case <-ctx.Done():
		return l, context.Cause(ctx)
	}
}

// openLogAndCapture creates the tool's log file and the spool, and starts the packet capture.
func (l *Load) openLogAndCapture() error {
	file, err := run.Create(filepath.Join(l.Dir, run.LoadLogFile))
	if err != nil {
		return err
	}
	l.log = &boundedLog{w: file}
	l.maskedLog = secret.NewWriter(l.log)
	if l.socket, err = capture.Open(l.Shell.NetNS, linkDevice); err != nil {
		return errors.Join(err, file.Close())
	}
	if err = l.socket.SetFilter(snapLength, netns.DialMark, netns.ProbeMark); err == nil {
		l.spool, err = createSpool(l.spoolPath)
	}
	if err != nil {
		return errors.Join(err, file.Close(), l.socket.Close())
	}
	return nil
}

func (l *Load) now() time.Duration { return time.Since(l.createdAt) }

// supervise reads the captured packets and restarts the tool whenever it exits, until the timeline or ctx ends.
func (l *Load) supervise(ctx context.Context) {
	defer close(l.done)
	fastTick := time.Tick(pollInterval)
	slowTicker := beat.New(quietPollInterval, 0)
	defer slowTicker.Stop()
	tick := fastTick
	var err error
	for reported, over := l.now(), false; err == nil && !over; {
		select {
		case <-ctx.Done():
			over = true
			continue
		case <-tick:
		}
		l.mu.Lock()
		packets := l.report.Packets
		now := l.now()
		if err = l.readCapturedPackets(); err == nil && now-reported >= progressInterval {
			reported, err = now, l.updateProgress(now)
		}
		over = l.isFinished(now)
		tick = fastTick
		if l.working && l.process != nil && l.Load.Turns == nil && l.report.Packets-packets < quietPacketLimit {
			tick = slowTicker.C
		}
		l.mu.Unlock()
		if err == nil && l.Load.IsSteered() {
			over, err = l.runOnce(now)
		} else if err == nil && !over {
			err = l.keepRunning(now)
		}
	}
	l.mu.Lock()
	l.timelineEnd = min(l.timelineEnd, l.now())
	l.link.flushIdleConns(l.now(), true)
	l.stopCapture()
	p := l.process
	l.mu.Unlock()
	if p != nil {
		p.stop(stopGracePeriod)
		l.lines.flush()
	}
	if l.report.Exit != nil {
		l.report.Exit.Output = l.tail.String()
	}
	if e, ok := errors.AsType[*StartupError](err); ok {
		e.Output = l.tail.String()
	}
	l.failure = err
}

// isFinished reports whether the timeline has ended and the tool has printed the summary that covers its end.
func (l *Load) isFinished(now time.Duration) bool {
	return now >= l.timelineEnd && (l.lastSummaryAt >= l.timelineEnd || l.process == nil ||
		now-l.timelineEnd >= min(2*l.medianInterval(), lastSummaryTimeout))
}

// readCapturedPackets passes the packets that were captured since the last call to the link tracker. If the tool prints
// a line for each request, the capture is not needed, and is stopped instead.
func (l *Load) readCapturedPackets() error {
	if l.source == run.FromRequestLines {
		l.stopCapture()
		return nil
	}
	offset := l.now() - time.Duration(time.Now().UnixNano())
	return l.socket.Read(func(frame capture.Frame) {
		l.report.Packets++
		if s, ok := parseFrame(frame.Data); ok {
			s.at = frame.At + offset
			l.link.addSegment(s, frame.Outgoing)
		}
	})
}

func (l *Load) stopCapture() {
	if l.socket != nil {
		l.report.Dropped = int64(l.socket.Lost())
		_ = l.socket.Close() // Ignore the error: the socket was only read from.
		l.socket = nil
	}
}

// updateProgress updates the live metrics and flushes the recorded requests to disk.
func (l *Load) updateProgress(now time.Duration) error {
	l.link.flushIdleConns(now, false)
	l.progress = l.liveMetrics.RotateWindow()
	l.progress.OK = l.counts.OK
	l.progress.Failed = l.counts.Fail
	l.progress.Unknown = l.counts.Unknown
	if l.source == run.FromIntervals {
		l.progress.P50 = 0
		l.progress.P99 = 0
	}
	return l.flush()
}

// keepRunning starts the tool if its start or restart is due, and handles its exit. It also pauses and resumes the tool
// if the load runs in time slices.
func (l *Load) keepRunning(now time.Duration) error {
	if l.process == nil {
		if now < l.restartAt {
			return nil
		}
		return l.launchTool(now)
	}
	select {
	case <-l.process.done:
		l.lines.flush()
		return l.handleExit()
	default:
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if turns := l.Load.Turns; turns != nil && now >= l.timelineStart && l.paused == turns.Has(now-l.timelineStart) {
		l.paused = !l.paused
		if l.paused {
			l.process.signal(syscall.SIGSTOP)
		} else {
			l.process.signal(syscall.SIGCONT)
		}
	}
	switch {
	case l.successCount > 0 && now-l.startedAt >= minWorkingTime:
		l.markWorking()
	case !l.working && now > startTimeout:
		return l.startupError(fmt.Sprintf("completed no request within %v", startTimeout))
	}
	return nil
}

func (l *Load) startupError(why string) error {
	if l.lastError != "" {
		why += " (last error: " + l.lastError + ")"
	}
	return &StartupError{Why: why}
}

// markWorking records that the current process completes requests. If the previous process exited cleanly, it also
// records the pause between the two processes as a stall.
func (l *Load) markWorking() {
	if !l.working {
		close(l.ready)
	}
	if l.gapStart > l.timelineStart && l.firstSuccessCall-l.gapStart >= minRestartGap &&
		len(l.restartGaps) < maxRestartGaps {
		l.restartGaps = append(l.restartGaps,
			run.Span{Start: int64(l.gapStart - l.timelineStart), End: int64(l.firstSuccessCall - l.timelineStart)})
	}
	l.working = true
	l.backoff = 0
	l.gapStart = 0
}

func (l *Load) launchTool(now time.Duration) error {
	l.mu.Lock()
	remaining := l.TimelineLength
	// Before the timeline starts, or if it has no end, pass the tool the timeline's whole length.
	if l.timelineStart != never && l.timelineEnd != never {
		remaining = max(remaining-(now-l.timelineStart), 0)
	}
	l.mu.Unlock()
	c := l.Command(remaining)
	l.tail = &TailWriter{}
	l.lines = &lineWriter{onLine: func([]byte) {}}
	l.startedAt = now
	l.paused = false
	if l.parser != nil {
		l.parser.reset(now)
		l.lines.onLine = func(text []byte) { l.addLine(l.parser, text, l.now()) }
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.successCount = 0
	l.report.Command = cmp.Or(l.report.Command, strings.Join(c.Argv, " "))
	var err error
	if l.process, err = l.Shell.start(c, io.MultiWriter(l.maskedLog, l.tail, l.lines), true); err != nil {
		return fmt.Errorf("start the load tool: %w", err)
	}
	return nil
}

// handleExit records an early exit and schedules the restart. A tool that finished its work is restarted at once.
func (l *Load) handleExit() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.readCapturedPackets(); err != nil {
		return err
	}
	now := l.now()
	code := l.process.exitCode
	l.link.flushIdleConns(now, true)
	l.usedCPU += l.process.cpuTime()
	l.process = nil
	if code == 0 && l.successCount > 0 {
		l.markWorking()
		l.gapStart = now
	} else {
		l.backoff = min(max(2*l.backoff, minBackoff), maxBackoff)
	}
	l.restartAt = now + l.backoff
	l.exitCount++
	if !l.working && l.exitCount == maxStartAttempts {
		if code == 0 {
			return l.startupError(fmt.Sprintf("exited %d times without completing a request to a node", l.exitCount))
		}
		return l.startupError(fmt.Sprintf("failed %d times in a row, with exit code %d", l.exitCount, code))
	}
	if now < l.timelineStart || now >= l.timelineEnd {
		return nil
	}
	l.report.Restarts++
	d := run.ToolExitData{ExitCode: code}
	text := fmt.Sprintf("load tool exited with code %d; restart in %v", code, l.backoff)
	if code != 0 {
		l.report.Failures++
		d.Output = l.tail.String()
	}
	if code != 0 || l.report.Restarts-l.report.Failures <= maxCleanExitEvents {
		l.Emit(run.Event{Type: run.ToolExited, Text: text, Data: run.Pack(d)})
	}
	return nil
}

// Run records the tool's requests from time 0 of the clock c until the timeline or ctx ends, and then stops the tool.
func (l *Load) Run(ctx context.Context, c clock.Clock) (workload.Report, error) {
	l.mu.Lock()
	l.timelineStart = c.Time(0).Sub(l.createdAt)
	l.timelineEnd = l.timelineStart + l.TimelineLength
	l.mu.Unlock()
	defer context.AfterFunc(ctx, l.cancel)()
	<-l.done
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report.Multiplexed = l.link.sawHTTP2
	l.report.OpaqueReplies = l.link.sawOpaqueReply
	l.Emit(run.Event{Type: run.ToolReport, Data: run.Pack(l.completeReport(l.report))})
	r := l.counts
	r.Offered = r.Sent
	r.Stalls = append([]run.Span{}, l.restartGaps...)
	r.MinStallNS = int64(minRestartGap)
	return r, cmp.Or(l.failure, l.flush())
}

// EndAt changes the time at which the load ends.
func (l *Load) EndAt(_ context.Context, end time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.now() >= l.timelineEnd {
		return workload.ErrNotRunning
	}
	l.timelineEnd = l.timelineStart + min(end, never-l.timelineStart)
	if end != clock.Never {
		l.TimelineLength = end
	}
	return nil
}

// Progress returns the metrics of the last second.
func (l *Load) Progress() workload.Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.progress
}

// CPUTime returns the CPU time that the tool and its children have used so far.
func (l *Load) CPUTime() time.Duration {
	l.mu.Lock()
	used := l.usedCPU
	p := l.process
	l.mu.Unlock()
	if p != nil {
		used += p.cpuTime()
	}
	return used
}

// Processes lists the tool's processes.
func (l *Load) Processes() []int {
	l.mu.Lock()
	p := l.process
	l.mu.Unlock()
	if p == nil {
		return nil
	}
	return proc.Tree(p.cmd.Process.Pid)
}

// Finish stops the tool and writes the history. It may be called twice.
func (l *Load) Finish(context.Context) error { return l.finish() }

func (l *Load) writeHistory() error {
	l.cancel()
	<-l.done
	err := errors.Join(l.err, l.maskedLog.Flush(), l.log.Close())
	if l.spool != nil {
		err = errors.Join(err, l.spool.close())
	}
	history := filepath.Join(l.Dir, run.HistoryFile)
	return errors.Join(err, workload.Recover(workload.Spec{Load: l.Load, SpoolPath: l.spoolPath, HistoryPath: history}))
}
