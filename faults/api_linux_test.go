package faults_test

import (
	"context"

	"brownout/cluster"
	"brownout/faults"
)

// This file uses the API of package faults as another program would. It contains no test function. It only has to keep
// compiling, whichever internal package defines the types behind these names.

type externalProvider struct{}

func (externalProvider) Probe(context.Context) error {
	return &faults.Unsupported{What: "own", Why: "an example", Cure: "none"}
}

func (externalProvider) Inject(context.Context, faults.Site, faults.Dose) (faults.Injection, error) {
	return externalInjection{}, nil
}

type externalInjection struct{}

func (externalInjection) Set(context.Context, faults.Dose) error { return nil }
func (externalInjection) Heal(context.Context) error             { return nil }

type externalMeter struct{}

func (externalMeter) Baseline(context.Context) (faults.Reading, error) {
	return faults.Reading{Values: map[string]any{"n": 1}}, nil
}

func (externalMeter) Measure(context.Context, faults.Dose) (faults.Reading, faults.Answer, error) {
	return faults.Reading{}, faults.Answer{Yes: true, Why: "seen"}, nil
}

func (externalMeter) Healed(context.Context) (faults.Reading, faults.Answer, error) {
	return faults.Reading{}, faults.Answer{Yes: true}, nil
}
func (externalMeter) Close() error { return nil }

var (
	_ faults.Provider = externalProvider{}
	_ faults.Meter    = externalMeter{}

	_ func(context.Context, faults.Bed) (*faults.Nemesis, error)                                      = faults.NewNemesis
	_ func(context.Context) []faults.Row                                                              = faults.Survey
	_ func(context.Context, string, []string) ([]faults.Row, error)                                   = faults.Calibrate
	_ func(context.Context, string) ([]faults.Row, error)                                             = faults.Quick
	_ func(context.Context, faults.Places, string, string, faults.PathOptions) ([]faults.Path, error) = faults.ProbePath
	_ func(context.Context, *cluster.Cluster) (string, error)                                         = faults.DiskCost
	_                                                                                                 = []string{faults.RowOK, faults.RowOff, faults.RowUnavailable}
	_                                                                                                 = faults.Site{Nodes: []string{"n1"}, Links: []faults.Link{{From: "n1", To: "n2"}}}
	_                                                                                                 = faults.State{ID: "f1", Nodes: []string{"n1"}}
	_ error                                                                                           = &faults.Refusal{Fault: "f1"}
	_                                                                                                 = faults.Places{"n1": faults.Place{}}
)
