package plan

import (
	"strings"
	"testing"
)

func TestKindsKeepTheEffectsByWhichStoredRunsAreJudged(t *testing.T) {
	for _, tt := range []struct {
		kinds     string
		subsystem Subsystem
		effects   Effects
	}{
		{"net.delay net.duplicate net.reorder net.rate", SubsystemNetwork, AltersPackets},
		{"net.reset", SubsystemNetwork, AltersPackets | ResetsConnections},
		{
			"net.loss net.corrupt net.mtu net.partition net.halfopen", SubsystemNetwork,
			AltersPackets | DropsConnections,
		},
		{"net.flood", SubsystemNetwork, 0},
		{"cpu.quota cpu.pin", SubsystemCPU, StarvesProcess | LoadsHostDisk},
		{"cpu.contend cpu.steal", SubsystemCPU, StarvesProcess | LoadsHostCPU | LoadsHostDisk},
		{"disk.delay disk.hang disk.rate disk.iops disk.contend", SubsystemDisk, LoadsHostDisk},
		{"disk.error disk.full", SubsystemDisk, FailsFileOps | LoadsHostDisk},
		{"disk.corrupt", SubsystemDisk, DamagesData | LoadsHostDisk},
		{"disk.damage", SubsystemDisk, EndsProcess | DamagesData | LoadsHostDisk},
		{"disk.torn power.loss", SubsystemDisk, EndsProcess | LosesUnsyncedData | DropsConnections | LoadsHostDisk},
		{"memory.limit", SubsystemMemory, StallsProcess | StarvesProcess | LoadsHostCPU | LoadsHostDisk},
		{
			"memory.pressure", SubsystemMemory,
			StallsProcess | StarvesProcess | ExhaustsMemory | LoadsHostCPU | LoadsHostDisk,
		},
		{
			"memory.stall", SubsystemMemory,
			StallsProcess | StarvesProcess | ExhaustsMemory | BlocksAllocations | LoadsHostCPU | LoadsHostDisk,
		},
		{"memory.oom", SubsystemMemory, EndsProcess | StarvesProcess | ExhaustsMemory | LoadsHostCPU | LoadsHostDisk},
		{"gc.pause", SubsystemProcess, StallsProcess | LoadsHostCPU},
		{"code.delay", SubsystemProcess, DelaysCode | LoadsHostCPU},
		{"gc.storm", SubsystemProcess, StarvesProcess | LoadsHostCPU},
		{"process.pause", SubsystemProcess, StallsProcess | LoadsHostDisk},
		{"process.kill process.restart process.crashloop", SubsystemProcess, EndsProcess | LoadsHostDisk},
		{"process.term", SubsystemProcess, EndsProcess | StallsProcess | LoadsHostDisk},
		{"clock.offset", SubsystemMonotonicClock, EndsProcess | LoadsHostDisk},
		{"clock.skew", SubsystemWallClock, 0},
		{"lock.hold lock.convoy", SubsystemLock, 0},
		{"codec.switch", SubsystemProcess, LoadsHostCPU | LoadsHostDisk},
		{"neighbour.noisy", SubsystemHost, StarvesProcess | LoadsHostCPU | LoadsHostDisk},
		{"dns.delay dns.error dns.stale", SubsystemDNS, 0},
		{
			"http.delay http.error http.lose_reply grpc.delay grpc.error grpc.lose_reply", SubsystemRequests,
			AltersRequests,
		},
		{"node.restart", SubsystemProcess, EndsProcess},
		{"member.remove", SubsystemProcess, EndsProcess | DropsConnections},
		{"leader.move codec.set no.such", SubsystemProcess, 0},
	} {
		for kind := range strings.FieldsSeq(tt.kinds) {
			if got := SubsystemOf(kind); got != tt.subsystem {
				t.Errorf("subsystem of %s = %d, want %d", kind, got, tt.subsystem)
			}
			if got := EffectsOf(kind, nil); got != tt.effects {
				t.Errorf("effects of %s = %b, want %b", kind, got, tt.effects)
			}
		}
	}
}

func TestEffectsDependOnParameters(t *testing.T) {
	const restarts, disconnects = EndsProcess | LoadsHostDisk, AltersPackets | DropsConnections
	for _, tt := range []struct {
		kind   string
		params Params
		want   Effects
	}{
		{"process.restart", Params{"data": "same"}, restarts},
		{"process.restart", Params{"data": "lost"}, restarts | LosesSyncedData},
		{"process.restart", Params{"data": "older"}, restarts | LosesSyncedData | StallsProcess},
		{"net.partition", Params{"protocol": "tcp"}, disconnects},
		{"net.partition", Params{"protocol": "udp"}, AltersPackets},
		{"net.mtu", Params{"icmp": false}, disconnects},
		{"net.mtu", Params{"icmp": true}, AltersPackets},
		{"net.loss", Params{"percent": 20}, disconnects},
		{"net.loss", Params{"percent": 19.9}, AltersPackets},
		{"net.loss", Params{"percent": 90, "protocol": "udp"}, AltersPackets},
		{"net.loss", Params{"percent": 1, "burst": 10}, disconnects},
		{"net.loss", Params{"percent": 1, "profile": "ramp"}, disconnects},
		{"net.corrupt", Params{"percent": 19.9}, AltersPackets},
	} {
		if got := EffectsOf(tt.kind, tt.params); got != tt.want {
			t.Errorf("effects of %s with %v = %b, want %b", tt.kind, tt.params, got, tt.want)
		}
	}
}

func TestFaultsThatOnlyKill(t *testing.T) {
	for kind, want := range map[string]bool{
		"process.kill": true,
		"process.term": false,
		"power.loss":   false,
		"gc.storm":     false,
	} {
		if got := OnlyKills(kind, nil); got != want {
			t.Errorf("OnlyKills(%s) = %v, want %v", kind, got, want)
		}
	}
}
