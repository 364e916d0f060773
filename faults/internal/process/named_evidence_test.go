package process

import (
	"testing"
)

func TestNamedKillEndsEverySelectedProcess(t *testing.T) {
	killed := func(victims int, alivePIDs ...int) namedKillSamples {
		nodes := []namedKillNode{{"n1", 1, nil}, {"n2", victims, alivePIDs}}
		return namedKillSamples{Process: "worker", Others: 5, Survivors: 4, Nodes: nodes}
	}
	checkFault(t, judgeNamedKill, nil, []row[namedKillSamples]{
		{"as requested", killed(2), yes("4 of 5 others ran on").with(values{"n": 2, "processes": 3, "survivors_n": 4})},
		{"no such process", killed(0), no(`n2 had no process "worker"`)},
		{"one survives", killed(2, 7), no("n2: process 7 is still alive")},
	})
}

func TestNamedKillIsHealedByARespawnOrARestart(t *testing.T) {
	after := func(n respawnedNode) namedKillHealSamples {
		return namedKillHealSamples{Process: "worker", Survivors: 4, Nodes: []respawnedNode{n}}
	}
	checkRows(t, judgeNamedKillHeal, []row[namedKillHealSamples]{
		{"respawned", after(respawnedNode{HasProcess: true, Ready: true}), yes("itself; 4 other processes ran")},
		{"restarted", after(respawnedNode{Restarted: true, Ready: true}), yes("started again")},
		{"missing", after(respawnedNode{Ready: true}), no(`has no process "worker"`).with(values{"survivors_n": 4})},
		{"not ready", after(respawnedNode{HasProcess: true}), no("is not ready")},
	})
}
