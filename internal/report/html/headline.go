package html

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// slow says what each culprit does, for people who do not know the word. %s is the node.
var slow = map[string]string{
	run.CulpritNetwork:       "the network of %s was slow or lost packets",
	run.CulpritCPU:           "other programs took the CPUs from %s",
	run.CulpritDisk:          "the disk of %s was slow",
	run.CulpritGC:            "the garbage collector of %s took its time",
	run.CulpritSerialization: "%s spent its time on encoding and decoding",
	run.CulpritThrottling:    "%s had used up its CPU quota",
	run.CulpritLocks:         "requests on %s waited for a lock",
	run.CulpritDownstream:    "the store behind %s answered late",
	run.CulpritMemory:        "%s had too little memory",
	run.CulpritPause:         "%s was stopped for a while",
	run.CulpritDown:          "the program of %s was not running",
}

// wrong says what each kind of conflict in a history means. The words are the checker's labels.
var wrong = map[string]string{
	"stale read":                  "a read returned an old value, although a newer one had been confirmed before",
	"non-monotonic read":          "a read returned an old value, although a newer one had been read before",
	"lost acknowledged write":     "a write that had been confirmed is gone",
	"lost append":                 "an append that had been confirmed is gone",
	"lost update":                 "two changes were made to the same old value, so that one of them is lost",
	"diverging appends":           "reads saw different appends, as if there were two copies of the value",
	"reordered appends":           "reads saw the same appends in different orders",
	"double apply":                "one write was done twice",
	"resurrected value":           "a value that had been deleted or replaced came back",
	"phantom value":               "a read returned a value that nobody had written",
	"read from the future":        "a read returned a value before it was written",
	"aborted write observed":      "a read returned a value whose write had been refused",
	"cas ignored its expectation": "a value was replaced on the condition that it was another one",
	"cas refused a match":         "a value was not replaced, although it was the one that the client had named",
	"not linearizable":            "no order of the operations explains all answers",
}

// unclear says why a run cannot answer the question, by the reason that result.json has.
var unclear = map[run.Reason]string{
	run.WasInterrupted:  "it was interrupted",
	run.ChangedByHand:   "a person healed a fault before its time",
	run.TestbedBroken:   "a part of brownout itself failed",
	run.NodeEnded:       "a node ended, and no fault had ended it",
	run.EndedEarly:      "it ended before its time",
	run.TestbedLate:     "brownout itself did not keep time",
	run.HostBusy:        "other programs kept this host busy meanwhile",
	run.HostUnknown:     "nobody measured what else this host did",
	run.NodesStood:      "something other than a fault stopped nodes",
	run.LoadNotSent:     "the load was not sent as it was asked for",
	run.FaultNotFired:   "a fault never began",
	run.FaultNotSeen:    "a fault was asked for, and its probe did not see it",
	run.FaultUnmeasured: "nobody measured whether a fault was there",
	run.FaultNotMet:     "no operation met a fault",
	run.FaultNotHealed:  "a fault was still there after its end",
	run.FixNotSeen:      "a fix did not take hold, or nobody measured it",
	run.Unsteady:        "the store was not steady before the first fault",
	run.Undecided:       "the checker did not come to an end",
	run.NothingSeen:     "no read or no write was done",
	run.TooLittle:       "too little happened in the time that was asked about",
	run.NotUnderstood:   "an expectation is of another version of brownout",
}

// headline says what came out, in a sentence.
func headline(r run.Result) string {
	missed := slices.DeleteFunc(slices.Clone(r.Expectations), func(e run.Expectation) bool { return e.Verdict != run.Fail })
	switch r.Verdict {
	case run.Pass:
		if len(r.Warnings) > 0 {
			return "The run passed, with a warning."
		}
		return "All that was asked of the store held."
	case run.Violation:
		if v := r.Consistency.Violations; len(v) > 0 {
			if words, ok := wrong[v[0].Label]; ok {
				if g := r.Guarantee; g != nil && g.Verdict == run.GuaranteeNotPromised {
					return "The history is not linearizable: " + words + "."
				}
				return "The store gave a wrong answer: " + words + "."
			}
			return "The store gave answers that contradict each other: " + v[0].Label + "."
		}
		if g := r.Guarantee; g != nil && g.Verdict != run.GuaranteeBroken {
			return "The run found a violation: " + sentence(r.Why)
		}
		return "The store broke a promise: " + sentence(r.Why)
	case run.Fail:
		if (r.Reason == run.Missed || r.Reason == "") && len(missed) > 0 {
			return missedWords(missed)
		}
	case run.Inconclusive:
		if words, ok := unclear[r.Reason]; ok {
			return "This run cannot answer the question: " + words + "."
		}
		return "This run cannot answer the question."
	case "":
		return "This run has no verdict."
	}
	return sentence(r.Why)
}

// missedWords says which expectation was missed, and by how much.
func missedWords(missed []run.Expectation) string {
	e := missed[0]
	msg := "Expected was: " + e.Text
	if e.Observed != nil {
		msg += ". It was " + text.Quantity(*e.Observed, e.Unit)
	}
	if more := len(missed) - 1; more > 0 {
		msg += fmt.Sprintf(", and %d more missed", more)
	}
	return msg + "."
}

// sentence ends with a full stop.
func sentence(s string) string {
	if s == "" {
		return "the reason is not known."
	}
	return strings.TrimSuffix(s, ".") + "."
}

// cause says what slowed the clients down, in a sentence; "" if no diagnosis was made.
func cause(verdict run.Verdict, d run.Diagnosis) string {
	var worst run.SlowTime
	if w, _ := worstOf(d.Slow, d.Text); w != nil {
		worst = *w
	}
	switch d.Answer {
	case run.NotChecked:
		return sentence(text.Why(d))
	case run.None:
		if verdict == run.Violation { // then nobody asks for it
			return ""
		}
		return "nothing slowed the clients down."
	case run.Unclear:
		return "clients were slowed down" + effect(worst.Felt) + ", and nothing that was measured explains it."
	case run.Hidden, run.Named, run.Several:
	default:
		return ""
	}
	var reasons []string
	for _, s := range worst.Suspects {
		words, ok := slow[s.Culprit]
		if !ok {
			words = s.Culprit + " on %s"
		}
		reason := fmt.Sprintf(words, who(s))
		if !slices.Contains(reasons, reason) && (len(reasons) == 0 || d.Answer == run.Several) {
			reasons = append(reasons, reason)
		}
	}
	if len(reasons) == 0 {
		return sentence(d.Text)
	}
	because := strings.Join(reasons, ", and ")
	if d.Answer == run.Hidden {
		return because + ", but clients did not have to wait for it."
	}
	return because + effect(worst.Felt) + "."
}

// worstOf returns the slow time that the diagnosis' sentence is about, and the others.
func worstOf(slow []run.SlowTime, text string) (worst *run.SlowTime, others []run.SlowTime) {
	if len(slow) == 0 {
		return nil, nil
	}
	i := max(slices.IndexFunc(slow, func(t run.SlowTime) bool { return t.Text == text }), 0)
	return &slow[i], slices.Concat(slow[:i], slow[i+1:])
}

func who(s run.Suspect) string {
	if s.Role == "" {
		return s.Node
	}
	return fmt.Sprintf("%s (the %s)", s.Node, s.Role)
}

// effect tells the change that clients felt most: a median rather than another number.
func effect(felt []run.Felt) string {
	const clear = 1.5
	best, most := run.Felt{}, clear
	for _, prefix := range []string{"p50(", "p99("} {
		for _, f := range felt {
			if strings.HasPrefix(f.What, prefix) && f.Before > 0 && f.Now/f.Before > most {
				best, most = f, f.Now/f.Before
			}
		}
		if best.What != "" {
			kind := strings.TrimSuffix(strings.TrimPrefix(best.What, prefix), ")")
			one := "a typical " + kind
			if prefix == "p99(" {
				one = "the slowest " + kind + " of a hundred"
			}
			return fmt.Sprintf(": %s took %s instead of %s", one, quantity.Time(int64(best.Now)), quantity.Time(int64(best.Before)))
		}
	}
	for _, f := range felt {
		if f.What == "throughput" && f.Now > 0 && f.Before/f.Now > clear {
			return fmt.Sprintf(": %s instead of %s operations a second were done", quantity.Digits(f.Now), quantity.Digits(f.Before))
		}
	}
	return ""
}
