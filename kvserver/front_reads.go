package kvserver

import "slices"

// confirmReads waits until the reads of a batch may be served from the local state, or records in the batch why they
// may not. It confirms the leadership of all shards concurrently.
func (f *frontEnd) confirmReads(r *commandRun) {
	c := r.call
	first := c.shards[0]
	if len(f.groups) == 1 || !slices.ContainsFunc(c.shards, func(s uint8) bool { return s != first }) {
		s := pendingOp{c: c, gen: c.begin(1)}
		if now, refused := r.group.reads.confirm(s); refused != "" {
			c.res[0] = errorResult(refused)
		} else if !now {
			<-c.notify
		} else {
			c.res[0] = okResult
		}
		if c.res[0].code == resFail {
			r.refuse(int(first), c.res[0].s, len(f.groups))
		}
		return
	}
	var shards []uint8
	for _, shard := range c.shards {
		if !slices.Contains(shards, shard) {
			shards = append(shards, shard)
		}
	}
	gen := c.begin(len(shards))
	for i, shard := range shards {
		s := pendingOp{c: c, gen: gen, i: i}
		if now, refused := f.groups[shard].reads.confirm(s); refused != "" {
			s.answer(errorResult(refused))
		} else if now {
			s.answer(okResult)
		}
	}
	<-c.notify
	for i, shard := range shards {
		if c.res[i].code == resFail {
			r.refuse(int(shard), c.res[i].s, len(f.groups))
		}
	}
}

// refuseReads records the error reply to the batch's reads on a shard.
func (r *commandRun) refuse(shard int, why string, shards int) {
	for len(r.refused) < shards {
		r.refused = append(r.refused, "")
	}
	r.refused[shard] = why
}

// executeReads computes the results of a batch of reads from the local state of their shards.
func (f *frontEnd) executeReads(r *commandRun) {
	c := r.call
	c.times.locking = f.tracer.Now()
	waited := int64(0)
	timed := c.readBatches%readSampleRate == 0
	for from := 0; from < len(c.ops); {
		shard := c.shards[from]
		to := from + 1
		for to < len(c.ops) && c.shards[to] == shard {
			to++
		}
		ops := c.ops[from:to]
		res := c.res[from:to]
		from = to
		if len(r.refused) > 0 && r.refused[shard] != "" {
			for i := range res {
				res[i] = errorResult(r.refused[shard])
			}
			continue
		}
		g := f.groups[shard]
		waited += g.fsm.read(ops, res, timed)
		if f.c.Bug == bugDirtyRead {
			g.writes.readDirty(ops, res)
		}
	}
	c.readBatches++
	c.times.locked = c.times.locking + waited
	c.times.answered = f.tracer.Now()
}
