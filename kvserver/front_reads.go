package kvserver

import "slices"

// confirmReads waits until the reads of a batch may be served from the local state, or records in the batch why they
// may not. It confirms the leadership of all shards concurrently.
func (f *frontEnd) confirmReads(r *commandBatch) {
	c := r.call
	first := c.shards[0]
	if len(f.groups) == 1 || !slices.ContainsFunc(c.shards, func(s uint8) bool { return s != first }) {
		s := pendingOp{call: c, generation: c.begin(1)}
		if now, refused := r.group.reads.confirm(s); refused != "" {
			c.results[0] = errorResult(refused)
		} else if !now {
			<-c.notify
		} else {
			c.results[0] = okResult
		}
		if c.results[0].code == resError {
			r.refuseReads(int(first), c.results[0].text, len(f.groups))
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
		s := pendingOp{call: c, generation: gen, opIndex: i}
		if now, refused := f.groups[shard].reads.confirm(s); refused != "" {
			s.answer(errorResult(refused))
		} else if now {
			s.answer(okResult)
		}
	}
	<-c.notify
	for i, shard := range shards {
		if c.results[i].code == resError {
			r.refuseReads(int(shard), c.results[i].text, len(f.groups))
		}
	}
}

// refuseReads records the error reply to the batch's reads on a shard.
func (b *commandBatch) refuseReads(shard int, why string, shards int) {
	for len(b.refusals) < shards {
		b.refusals = append(b.refusals, "")
	}
	b.refusals[shard] = why
}

// executeReads computes the results of a batch of reads from the local state of their shards.
func (f *frontEnd) executeReads(r *commandBatch) {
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
		res := c.results[from:to]
		from = to
		if len(r.refusals) > 0 && r.refusals[shard] != "" {
			for i := range res {
				res[i] = errorResult(r.refusals[shard])
			}
			continue
		}
		g := f.groups[shard]
		waited += g.fsm.read(ops, res, timed)
		if f.cfg.Bug == bugDirtyRead {
			g.writes.readDirty(ops, res)
		}
	}
	c.readBatches++
	c.times.locked = c.times.locking + waited
	c.times.answered = f.tracer.Now()
}
