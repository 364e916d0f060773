package faults

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/clock"
	"brownout/faults/internal/code"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/dns"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/memory"
	"brownout/faults/internal/neighbour"
	"brownout/faults/internal/nemesis"
	"brownout/faults/internal/net"
	"brownout/faults/internal/process"
	"brownout/faults/internal/request"
	"brownout/faults/internal/server"
	"brownout/internal/plan"
)

// mechanismTable holds the mechanisms of all faults, in the order of [plan.Kinds]. To add a fault, add a row to the
// table of its family. The commands doctor and calibrate, and the nemesis, iterate over mechanismTable.
var mechanismTable = sortByKind(slices.Concat(
	net.Mechanisms, disk.Mechanisms, cpu.Mechanisms, memory.Mechanisms, process.Mechanisms, clock.Mechanisms,
	code.Mechanisms, server.Mechanisms, neighbour.Mechanisms,
	dns.Mechanisms, request.Mechanisms,
))

func sortByKind(rows []fault.Mechanism[fault.Bench]) []fault.Mechanism[fault.Bench] {
	kindIndex := func(m fault.Mechanism[fault.Bench]) int {
		return slices.IndexFunc(plan.Kinds, func(k plan.Kind) bool { return k.Name == m.Kind })
	}
	slices.SortStableFunc(rows,
		func(a, b fault.Mechanism[fault.Bench]) int { return cmp.Compare(kindIndex(a), kindIndex(b)) })
	return rows
}

// Survey reports for each kind of fault whether this host supports it. It needs no cluster: each provider's probe sets
// up its mechanism in isolation and removes it again.
func Survey(ctx context.Context) []fault.Row {
	var rows []fault.Row
	clusterErr := cluster.Probe(ctx)
	for _, m := range mechanismTable {
		row := fault.Row{Kind: m.Kind, Verdict: fault.RowUnavailable}
		if clusterErr == nil {
			row = nemesis.SurveyProviders(ctx, m.Kind, fault.CandidatesOf(m, nil))
		} else if u, ok := errors.AsType[*fault.Unsupported](clusterErr); ok {
			// no fault is available if this host cannot run nodes
			row.Why = u.What + ": " + u.Why
			row.Cure = u.Cure
		} else {
			row.Why = clusterErr.Error()
		}
		rows = append(rows, row)
	}
	return rows
}

// Supported reports whether this host can inject a kind of fault with the named provider, or with any provider if the
// name is empty. Unlike [Survey], it stops at the first provider that works, and leaves it to the caller to call
// [cluster.Probe].
func Supported(ctx context.Context, kind, provider string) bool {
	i := slices.IndexFunc(mechanismTable, func(m fault.Mechanism[fault.Bench]) bool { return m.Kind == kind })
	if i < 0 {
		return false
	}
	_, _, err := nemesis.ChooseProvider(ctx, kind, provider, fault.CandidatesOf(mechanismTable[i], nil))
	return err == nil
}
