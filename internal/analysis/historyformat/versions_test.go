package historyformat

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The history of a correct register must pass the check after the reader has made each version number part of its
// value. That must hold even with few distinct values and many writes of unknown outcome.
func TestHistoryOfCorrectVersionedRegisterIsAlwaysLinearizable(t *testing.T) {
	type event struct {
		at   int
		text string
	}
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var events []event
		version, value := 0, "nil"
		process := []int{0, 1, 2, 3, 4}
		for i := range 40 {
			at, slot := 100*i, i%5
			addEvent := func(at int, typ, f, v string) {
				events = append(events, event{at, fmt.Sprintf("{:process %d :type :%s :f :%s :value [7 %s]}", process[slot], typ, f, v)})
			}
			call, end := at-rng.IntN(200), at+1+rng.IntN(200)
			unknown := rng.IntN(4) == 0
			happens := !unknown || rng.IntN(2) == 0
			v, from := fmt.Sprint(rng.IntN(3)), fmt.Sprint(rng.IntN(3))
			f, asked, answer, done := "read", "[nil nil]", fmt.Sprintf("[%d %s]", version, value), "ok"
			switch rng.IntN(3) {
			case 0:
				f, asked = "write", "[nil "+v+"]"
				if happens {
					version, value = version+1, v
				}
				answer = fmt.Sprintf("[%d %s]", version, v)
			case 1:
				f, asked = "cas", fmt.Sprintf("[nil [%s %s]]", from, v)
				if value != from {
					done = "fail"
				} else if happens {
					version, value = version+1, v
				}
				answer = fmt.Sprintf("[%d [%s %s]]", version, from, v)
			}
			if version == 0 && f == "read" {
				answer = "[nil nil]"
			}
			addEvent(call, "invoke", f, asked)
			if unknown {
				done, answer = "info", asked
			}
			addEvent(end, done, f, answer)
			if unknown {
				process[slot] += 5
			}
		}
		slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
		var in strings.Builder
		for _, e := range events {
			fmt.Fprintln(&in, e.text)
		}
		h, err := Read(strings.NewReader(in.String()), Options{})
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, in.String())
		}
		if got := checkLinearizability(t, h); got != linearizable {
			t.Fatalf("seed %d: %s\n%s", seed, got, in.String())
		}
	}
}
