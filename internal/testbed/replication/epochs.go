package replication

// epochShift is the position of the epoch in a ZooKeeper transaction ID. The lower bits count the entries of that epoch.
const epochShift = 32

// epochLengths holds the highest entry counter seen in each ZooKeeper epoch. It is nil for other stores.
type epochLengths map[uint64]uint64

// updateEpochs records the positions of a group, and returns its epochs. The group's first position decides whether it
// has any.
func (t *Tracker) updateEpochs(g group) epochLengths {
	id := groupID{g.Set, g.Shard}
	for _, r := range g.replicas {
		if !r.isKnown || r.position == 0 {
			continue
		}

		epoch := r.position >> epochShift
		if _, isDecided := t.epochs[id]; !isDecided {
			t.epochs[id] = nil
			if epoch > 0 && epoch == r.status.Term {
				t.epochs[id] = epochLengths{}
			}
		}
		if lengths := t.epochs[id]; lengths != nil {
			lengths[epoch] = max(lengths[epoch], r.position-epoch<<epochShift)
		}
	}
	return t.epochs[id]
}

// entriesUpTo returns the number of entries up to a position.
func (lengths epochLengths) entriesUpTo(position uint64) uint64 {
	if lengths == nil {
		return position
	}

	epoch := position >> epochShift
	entries := position - epoch<<epochShift
	for earlier, length := range lengths {
		if earlier < epoch {
			entries += length
		}
	}
	return entries
}
