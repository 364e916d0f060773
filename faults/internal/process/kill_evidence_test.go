package process

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

func killOf(nodes ...killedNode) killSamples {
	for i := range nodes {
		nodes[i].Name = fmt.Sprint("n", i+1)
	}
	return killSamples{Nodes: nodes}
}

func TestKillEndsEveryProcessAndClosesThePort(t *testing.T) {
	dead := killedNode{OldProcesses: 2, Downtime: 500 * ms, SincePortOpen: 502 * ms, LongestOutage: 501 * ms}
	portOpen := func(afterExit time.Duration) killSamples {
		return killOf(killedNode{OldProcesses: 1, Downtime: 500 * ms, SincePortOpen: 500*ms - afterExit})
	}
	checkFault(t, judgeKill, nil, []row[killSamples]{
		{
			"our own restart, whose process was not seen yet",
			killOf(killedNode{OldProcesses: 1, Downtime: 500 * ms, RestartHasBegun: true}), yes("exited"),
		},
		{
			"as requested", killOf(dead, dead),
			yes("4 processes of 2 nodes exited; down for 500ms, not serving for 501ms so far").with(values{
				"n": 2, "processes": 4, "down_ns": int64(500 * ms), "silent_ns": int64(501 * ms),
				"shutdown_ns": nil, "syn_n": nil, "new_addresses_n": nil,
			}),
		},
		{"a slow exit", killOf(dead, killedNode{OldProcesses: 1, ShutdownTime: 3700 * ms}), yes("n2 took 3.7s to exit")},
		{"already down", killOf(killedNode{}), yes("").with(values{"n": 1})},
		{
			"no effect on one node", killOf(dead, killedNode{OldProcesses: 1, AlivePIDs: []int{7}}),
			no("n2: process 7 is still alive").with(values{"n": 1, run.OnlyRestartLateKey: nil}),
		},
		{"one survivor", killOf(killedNode{OldProcesses: 2, AlivePIDs: []int{7}}), no("alive").with(values{"n": 1})},
		{"the port closes late", portOpen(20 * ms), yes("")},
		{"the port opens again", portOpen(20*ms + 1), no("open 20ms after").because(run.CauseRemovedExternally)},
	})
}

func TestDowntimeMustMatchTheRestartDelay(t *testing.T) {
	delayed := func(want time.Duration, nodes ...killedNode) killSamples {
		s := killOf(nodes...)
		s.RestartDelay = want
		return s
	}
	back := func(after time.Duration) killedNode { return killedNode{Downtime: after, Restarted: true} }
	down := func(soFar time.Duration) killedNode { return killedNode{Downtime: soFar, SincePortOpen: soFar} }
	stalled := func(n killedNode) killedNode {
		n.DowntimeUncertainty = 40 * ms
		return n
	}
	early := no("n1: down for").with(values{run.OnlyRestartLateKey: nil})
	late := no("n1: down for").with(values{run.OnlyRestartLateKey: true})

	checkFault(t, judgeKill, nil, []row[killSamples]{
		{"10 ms early", delayed(300*ms, back(290*ms)), yes("")},
		{"over 10 ms early", delayed(300*ms, back(290*ms-1)), early},
		{"2% early", delayed(2000*ms, back(1960*ms)), yes("")},
		{"over 2% early", delayed(2000*ms, back(1960*ms-1)), early},
		{"200 ms late", delayed(300*ms, back(500*ms)), yes("")},
		{"over 200 ms late", delayed(300*ms, back(500*ms+1)), late},
		{"15% late", delayed(2000*ms, back(2300*ms)), yes("")},
		{"over 15% late", delayed(2000*ms, back(2300*ms+1)), late},
		{"one early and one late", delayed(300*ms, back(ms), back(900*ms)), early},
		{"a stalled probe saw the exit late", delayed(300*ms, stalled(back(250*ms))), yes("")},
		{"earlier than the stall explains", delayed(300*ms, stalled(back(250*ms-1))), no("tolerance -50ms +200ms")},
		{"not yet due", delayed(300*ms, down(ms)), yes("")},
		{"overdue", delayed(300*ms, down(501*ms)), late},
	})
}

func TestShutdownBeyondTheGracePeriodIsReported(t *testing.T) {
	term := func(took time.Duration) killSamples {
		s := killOf(killedNode{ShutdownTime: took}, killedNode{ShutdownTime: ms})
		s.GracePeriod = time.Second
		return s
	}
	checkFault(t, judgeKill, nil, []row[killSamples]{
		{"graceful", term(999 * ms), yes("; the shutdown took 999ms").with(values{"shutdown_ns": int64(999 * ms)})},
		{"forced", term(1000 * ms), yes("; n1 did not exit within 1s of SIGTERM")},
	})
}

func TestNodeWithoutPowerMustNotReply(t *testing.T) {
	probed := func(sent, answered int) killSamples {
		s := killOf(killedNode{SYNsSent: sent, SYNsAnswered: answered}, killedNode{SYNsSent: sent})
		s.MustBeSilent = true
		return s
	}
	checkFault(t, judgeKill, nil, []row[killSamples]{
		{"silent", probed(9, 0), yes("; no reply to 18 connection attempts")},
		{"one reply", probed(9, 1), no("n1: replied to 1 of 9").with(values{"syn_n": 18, "syn_answered_n": 1})},
		{"no attempt", probed(0, 0), yes("too short for a connection attempt")},
	})

	failed := probed(0, 0)
	failed.ProbeErr = errors.New("too many open files")
	if _, answer, err := judgeKill(failed, nil); answer.Yes || !errors.Is(err, failed.ProbeErr) {
		t.Errorf("a failed probe gives %+v, %v", answer, err)
	}
}

func TestOnlyTheNewAddressMayReachTheNode(t *testing.T) {
	moved := func(to string, s addressSample) killSamples {
		s.Old = netip.MustParseAddr("10.0.0.1")
		s.New = netip.MustParseAddr(to)
		return killOf(killedNode{Address: s})
	}
	checkFault(t, judgeKill, fault.Dose{"address": "new"}, []row[killSamples]{
		{
			"moved", moved("10.0.0.9", addressSample{NewIsReachable: true}),
			yes("; n1 now has 10.0.0.9, and 10.0.0.1 is silent").with(values{"new_addresses_n": 1}),
		},
		{"no effect", moved("10.0.0.1", addressSample{}), no("n1: still has").with(values{"new_addresses_n": 0})},
		{"neither address", moved("10.0.0.9", addressSample{}), no("no packet reached")},
		{"both", moved("10.0.0.9", addressSample{OldIsReachable: true, NewIsReachable: true}), no("is not silent")},
	})
}

func TestKillIsHealedOnceNewProcessesServe(t *testing.T) {
	after := func(port innerResult, n restartedNode) killHealSamples {
		n.Name = "n2"
		healthy := restartedNode{Name: "n1", Processes: 1, Downtime: 300 * ms, LongestOutage: 400 * ms}
		return killHealSamples{port, []restartedNode{healthy, n}}
	}
	checkRows(t, judgeKillHeal, []row[killHealSamples]{
		{
			"healed", after(alive, restartedNode{Processes: 1}),
			yes("down for 300ms, not serving for 400ms; no outage").
				with(values{"down_ns": int64(300 * ms), "silent_ns": int64(400 * ms), "max_ns": int64(ms)}),
		},
		{"port closed", after(notAlive, restartedNode{Processes: 1}), no("n1 was not serving")},
		{"still down", after(notAlive, restartedNode{}), no("n2 has no process")},
		{"not ready", after(alive, restartedNode{Processes: 1, WhyNotReady: "EOF"}), no("n2 is not ready: EOF")},
		{"never killed", after(alive, restartedNode{Processes: 1, AliveOldPIDs: []int{7}}), no("its old process 7")},
	})
}

func TestPermanentKillLeavesNoProcess(t *testing.T) {
	checkRows(t, judgeStillDown, []row[[]abandonedNode]{
		{"down", []abandonedNode{{"n1", 0, true}, {"n2", 0, true}}, yes("requested: n1, n2").with(values{"n": 2})},
		{"restarted", []abandonedNode{{"n1", 0, true}, {"n2", 1, true}}, no("n2 runs again")},
		{"added by an action", []abandonedNode{{"n1", 1, false}}, yes("")},
	})
}
