package scenarios_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"brownout/checker"
	"brownout/scenarios"
)

// This program starts kvserver, delays its leader's links, and checks the history. It needs root.
func ExampleRun() {
	if code, isHelper := scenarios.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}

	const source = `{version: 1, name: slow-link, target: {kind: kvserver}, timeline: {baseline: 1s, recovery: 1s,
  faults: [{at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 20ms}}]}}`
	scenario := orExit(scenarios.Parse([]byte(source), "slow-link.yaml"))
	plan := orExit(scenarios.Resolve(scenario, scenario.Seed, "example"))

	ctx, dir := context.Background(), orExit(os.MkdirTemp(".", "run"))
	if err := scenarios.Run(ctx, scenarios.Options{Plan: plan, Dir: dir}); err != nil {
		log.Fatal(err)
	}

	history := orExit(checker.ReadHistory(orExit(os.Open(dir + "/history.jsonl"))))
	result := orExit(checker.Check(ctx, history, checker.Options{}))
	fmt.Println(result.Ops, "operations in", dir, "- linearizable:", result.Verdict)
}

func orExit[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
