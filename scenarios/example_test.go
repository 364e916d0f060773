package scenarios_test

import (
	"fmt"
	"log"

	"brownout/scenarios"
)

// Parse validates a scenario, and Resolve turns it into the plan that a run executes. Neither needs root.
func Example() {
	s, err := scenarios.Parse([]byte(`
version: 1
name: slow-link
target: {kind: kvserver, nodes: 3}
timeline:
  warmup: 1s
  baseline: 2s
  faults: [{at: 0s, for: 3s, net.delay: {from: leader, to: followers, add: 20ms}}]
  recovery: 2s
expect: [linearizable]
`), "slow-link.yaml")
	if err != nil {
		log.Fatal(err)
	}
	const seed = 7
	p, err := scenarios.Resolve(s, seed, "example")
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range p.Faults {
		fmt.Println(f.ID, f.Kind, "from", f.Start, "to", f.End)
	}
	// Output: f1 net.delay from 3s to 6s
}
