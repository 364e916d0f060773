package expect

import (
	"cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

// These are the expectations on a connected majority during a partition.
const (
	// MajorityProgresses requires that a connected majority acknowledges writes in each partition.
	MajorityProgresses Kind = "majority makes progress"
	// MajorityStalls requires that a connected majority stops acknowledging writes in some partition.
	MajorityStalls Kind = "majority stalls"
)

// IsAboutMajority reports whether the expectation is [MajorityProgresses] or [MajorityStalls].
func (e Expression) IsAboutMajority() bool {
	return e.Kind == MajorityProgresses || e.Kind == MajorityStalls
}

// PartitionName returns the name of the partitions that an expectation on the majority is about.
func (e Expression) PartitionName() string { return cmp.Or(e.Period.Name, plan.Partition) }

// CoversPartition reports whether an expectation on the majority is about the partition with the given fault id.
func (e Expression) CoversPartition(id string) bool {
	name := e.PartitionName()
	return name == plan.Partition || name == plan.EntryID(id)
}

// parseMajority parses this rule:
//
//	"majority" ( "makes" "progress" | "stalls" ) [ "during" fault ]
func (p *parser) parseMajority() (e Expression, err error) {
	p.Take()
	switch w := p.Peek(); {
	case p.Accept("stalls"):
		e.Kind = MajorityStalls
	case p.Accept("progresses"):
		e.Kind = MajorityProgresses
	case p.Accept("makes"):
		e.Kind = MajorityProgresses
		if err := p.ExpectPhrase("progress"); err != nil {
			return e, err
		}
	default:
		return e, p.UnexpectedWordError(w, "makes progress, or stalls", "makes progress", "stalls")
	}
	first := p.Peek()
	if first.Text == "" {
		return e, nil
	}
	if first.Text != "during" && first.Text != "in" {
		return e, p.UnexpectedWordError(first, "during and a fault, as in during f1", "during")
	}
	if e.Period, err = p.ParsePeriod(); err == nil && e.Period.Place == metric.InPhase && e.Period.Name != "" {
		err = p.InvalidWordsError(first, first, "a majority is judged during a partition; write during f1")
	}
	return e, err
}
