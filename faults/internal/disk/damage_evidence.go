package disk

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
)

// A damageSamples value holds the changes that disk.damage made to the nodes' files.
type damageSamples struct {
	Kill  innerVerdict // the positive verdict on the nodes' downtime
	Nodes []damagedNode
}

// A damagedNode holds the changed files of one node.
type damagedNode struct {
	Node    string
	Changes []fileChange
}

// A fileChange is the difference between a file before and after the damage.
type fileChange struct {
	Name             string
	Gone             bool
	OldSize, NewSize int64
	Blocks           []int64 // the offsets of the blocks that differ
	FlippedBits      int
	IsStale          bool // whether only one block differs, and has its older content
}

// judgeDamage checks that each node has a changed file, and that each change is what the fault parameters d request.
func judgeDamage(s damageSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	values := s.Kill.copyValues()
	var all []string
	flipped := 0
	for _, n := range s.Nodes {
		if len(n.Changes) == 0 {
			return fault.AnswerNo(values, "%s: its files are unchanged", n.Node)
		}
		for _, c := range n.Changes {
			description, isRequested := c.describe(d)
			if !isRequested {
				return fault.AnswerNo(values, "%s: %s", n.Node, description)
			}
			all = append(all, n.Node+": "+description)
			flipped += c.FlippedBits
		}
	}

	values["files_n"] = len(all)
	values["damage"] = strings.Join(all, "; ")
	if d.String("how") == "flip" {
		values["bits_n"] = flipped
	}
	return fault.AnswerYes(values, "read back: %s; %s", joinFirstFew(all), s.Kill.Answer.Why)
}

// describe describes the change, and reports whether it is what the fault parameters d request.
func (c fileChange) describe(d fault.Dose) (_ string, isRequested bool) {
	sameSize := c.NewSize == c.OldSize
	switch how := d.String("how"); {
	case c.Gone:
		return c.Name + " is gone", false
	case how == "truncate" && c.Blocks == nil && c.NewSize < c.OldSize:
		return fmt.Sprintf("%s cut from %d to %d bytes", c.Name, c.OldSize, c.NewSize), true
	case how == "flip" && sameSize && c.FlippedBits == bitsToFlip(d):
		return fmt.Sprintf("%s of %s flipped, from the block at %d on", quantity.Plural(c.FlippedBits, "bit"), c.Name,
			c.Blocks[0]), true
	case how == "stale" && sameSize && c.IsStale:
		return fmt.Sprintf("the block at %d of %s has its older content", c.Blocks[0], c.Name), true
	}
	return fmt.Sprintf("%s: %d bytes (before: %d), %d bits differ", c.Name, c.NewSize, c.OldSize, c.FlippedBits), false
}

// A damageRecord holds a node's files before and after the damage, and at an earlier time for "how: stale".
type damageRecord struct{ older, before, after fileSnapshot }

// changes returns the files that differ after the damage.
func (r damageRecord) changes() (all []fileChange) {
	for _, name := range slices.Sorted(maps.Keys(r.before)) {
		if c := r.compare(name); c.Gone || c.Blocks != nil || c.NewSize != c.OldSize {
			all = append(all, c)
		}
	}
	return all
}

func (r damageRecord) compare(name string) fileChange {
	before := r.before[name]
	after := r.after[name]
	if after == nil {
		return fileChange{Name: name, Gone: true}
	}

	c := fileChange{Name: name, OldSize: before.size, NewSize: after.size}
	for at := int64(0); at < min(before.size, after.size); at += damageBlockBytes {
		if bytes.Equal(before.blocks[at], after.blocks[at]) { // saves copying the many unchanged blocks
			continue
		}
		n := int(min(damageBlockBytes, after.size-at))
		if flipped := countFlippedBits(before.block(at, n), after.block(at, n)); flipped > 0 {
			c.Blocks = append(c.Blocks, at)
			c.FlippedBits += flipped
		}
	}

	if older := r.older[name]; older != nil && len(c.Blocks) == 1 {
		c.IsStale = bytes.Equal(older.block(c.Blocks[0], damageBlockBytes), after.block(c.Blocks[0], damageBlockBytes))
	}
	return c
}
