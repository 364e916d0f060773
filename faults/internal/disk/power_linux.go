package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// A powerLossProvider kills a node and discards the data on its disk that is not durable. If torn is set, all data
// survives except the end of each file's last write.
type powerLossProvider struct {
	b    *Bench
	torn bool
	ext4 bool // whether the node has its own ext4 file system, which the fault shuts down
}

func newPowerLossProvider(torn bool) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &powerLossProvider{b: b, torn: torn} }
}

func newExt4ShutdownProvider(b *Bench) fault.Provider { return &powerLossProvider{b: b, ext4: true} }

// Probe checks that the host supports the fault, and makes each disk track its unsynced data. If a disk starts tracking
// only now, all of its existing data counts as durable. If it has tracked from the start (see [JournalSettingsFor]),
// Probe only ends the disk's provisioning phase; see [cluster.Node.ArmDisk].
func (p *powerLossProvider) Probe(ctx context.Context) error {
	if p.ext4 {
		return p.probeExt4()
	}
	if err := faultfs.CheckSupport(); err != nil || p.b.Bench == nil {
		return err
	}
	for _, n := range p.b.Cluster.Boxes() {
		if err := n.ArmDisk(ctx, p.torn); err != nil {
			return err
		}
	}
	return nil
}

func (p *powerLossProvider) probeExt4() error {
	if err := cluster.ProbeLoop(); err != nil || p.b.Bench == nil {
		return err
	}
	for _, n := range p.b.Cluster.Boxes() {
		if !n.OwnDisk() {
			return &fault.Unsupported{
				What: "power.loss by ext4", Why: "the nodes have no dedicated file systems",
				Cure: "write provider: ext4 in a scenario whose other faults do not need slowfs; " +
					"the nodes then get dedicated file systems",
			}
		}
	}
	return nil
}

// Bound rejects fault parameters that ask ext4 to lose data that ext4 keeps.
func (p *powerLossProvider) Bound(d fault.Dose) error {
	if p.ext4 {
		return fault.CheckParamsSupported("power.loss", "ext4", d)
	}
	return nil
}

// losesUnsyncedNames reports whether a fault with the parameters d discards file names whose directory was not synced.
func losesUnsyncedNames(d fault.Dose) bool { return d.String("names") == "synced" }

// JournalSettingsFor returns which unsynced changes slowfs must track for these faults, from the first start of the
// nodes. It returns nil if none of the faults cuts the power.
func JournalSettingsFor(fs []plan.Fault) (k *faultfs.Keep) {
	for _, f := range fs {
		if f.Kind == "disk.torn" || (f.Kind == "power.loss" && f.Provider != "ext4") {
			k = cmp.Or(k, new(faultfs.Keep))
			k.Torn = k.Torn || f.Kind == "disk.torn"
			k.Names = k.Names || losesUnsyncedNames(f.Params)
		}
	}
	return k
}

// Prepare makes the disks track unsynced file names too, if the fault parameters d need that.
func (p *powerLossProvider) Prepare(ctx context.Context, d fault.Dose) error {
	if p.ext4 || !losesUnsyncedNames(d) {
		return nil
	}
	for _, n := range p.b.Cluster.Boxes() {
		if err := n.KeepForLoss(ctx, faultfs.Keep{Names: true}); err != nil {
			return err
		}
	}
	return nil
}

// loseData applies the power loss to one node's disk.
func (p *powerLossProvider) loseData(ctx context.Context, n *cluster.Node, d fault.Dose) (err error) {
	var loss faultfs.Loss
	switch {
	case p.ext4:
		return n.ShutdownDisk(ctx)
	case zeroesTail(d) && p.torn:
		loss, err = n.LoseToZeros(ctx, d.Float("prefix")/100, false)
	case zeroesTail(d):
		loss, err = n.LoseToZeros(ctx, -1, losesUnsyncedNames(d))
	case p.torn:
		loss, err = n.LoseDisk(ctx, d.Float("prefix")/100)
	case losesUnsyncedNames(d):
		loss, err = n.LoseNames(ctx)
	default:
		loss, err = n.LoseDisk(ctx, -1)
	}
	p.b.powerLosses.Store(n.Name(), loss)
	return err
}

// midWriteTimeout is how long blockUntilMidWrite waits for a write that can be torn. A node that writes at all does so
// within this time.
const midWriteTimeout = 500 * time.Millisecond

// blockUntilMidWrite blocks the nodes' fsyncs, and waits until each node has written data that is not durable.
// Otherwise the power would mostly fail between two writes, when there is no write to tear.
func (p *powerLossProvider) blockUntilMidWrite(ctx context.Context, nodes []string) (fault.Injection, error) {
	hold, err := p.b.slowfsRules.Inject(ctx, nodes, fault.Dose{}, func(fault.Dose) (faultfs.Rules, error) {
		return faultfs.Rules{Hang: []faultfs.Op{faultfs.Fsync}}, nil
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, midWriteTimeout)
	defer cancel()
	for _, name := range nodes {
		for {
			n, err := p.b.Node(name)
			if err != nil {
				return hold, err
			}
			// A disk whose statistics cannot be read has nothing to tear, which the meter will report.
			if st, err := n.DiskStats(ctx); err != nil || st.Unsynced > 0 || !clock.Sleep(ctx, time.Millisecond) {
				break
			}
		}
	}
	return hold, nil
}

func (p *powerLossProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	if p.torn && p.b.Played {
		hold, err := p.blockUntilMidWrite(ctx, site.Nodes)
		if hold != nil {
			defer func() { err = errors.Join(err, hold.Heal(context.WithoutCancel(ctx))) }()
		}
		if err != nil {
			return nil, err
		}
	}
	cut := func(fault.Dose) (syscall.Signal, error) { return process.PowerCut, nil }
	dead, err := process.BenchOf(p.b.Bench).Downs.Inject(ctx, site.Nodes, fault.Dose{}, cut)
	if err != nil {
		return nil, err
	}
	died := time.Now()
	for _, name := range site.Nodes {
		n, err := p.b.Node(name)
		if err == nil {
			// ignore cancellation, so that the loss is never left half applied
			err = p.loseData(context.WithoutCancel(ctx), n, d)
		}
		if err == nil {
			err = process.BenchOf(p.b.Bench).ChangeAddressIfRequested(ctx, name, d)
		}
		if err != nil {
			return nil, fault.HealAfterError(ctx, err, dead)
		}
	}
	if d.StaysDown() {
		return process.BenchOf(p.b.Bench).KeepDownPermanently(ctx, site.Nodes, dead)
	}
	return process.BenchOf(p.b.Bench).RestartOnHeal(ctx, site.Nodes, dead, died, d.Duration("restart")), nil
}

// A powerMeter is a [process.KillMeter] that also writes canary files on the nodes' disks until the power fails. One
// file is a log of fsynced records, all of which must survive. The other is an fsynced block that is overwritten
// repeatedly without an fsync, and none of those writes may survive. After a torn write, the block must hold the last
// version up to the offset of the tear, and the previous version after it.
type powerMeter struct {
	*process.KillMeter
	torn bool
	// prefixFraction is the fraction of a torn write that should survive.
	prefixFraction float64
	canaries       []*canary
}

// A canary is a pair of files with known content on a node's disk, which show what survived a power loss. Writing them
// must not make the node's data durable. So a canary syncs no directory and only overwrites existing data, which
// commits no file system journal.
type canary struct {
	node               *cluster.Node
	logPath, blockPath string // the paths of the two files; the log is a ring buffer
	tailPath           string // the path of a third file, which is used only with "tail: zeros"

	mu             sync.Mutex
	syncedRecords  int64 // the number of records whose fsync has returned
	writtenRecords int64 // the number of records written; the last may not be synced
	blockWrites    int64 // the number of writes to the block file; the last may be incomplete
	writeErr       error

	// awaitsTrigger is set while the measured fault waits for its trigger. The canary then writes less often, and
	// continues after the power losses of other faults.
	awaitsTrigger atomic.Bool
	stop          context.CancelFunc
	done          chan struct{}
}

const (
	// canaryRingRecords is the number of records in the log's ring buffer. One more slot is used to check the disk
	// after the heal.
	canaryRingRecords   = cluster.ProbeFileBytes/canaryRecordBytes - 1
	canaryWriteInterval = 20 * time.Millisecond
	// canaryWaitingInterval replaces canaryWriteInterval while a fault waits for its trigger. A crashtest has many such
	// faults at once, whose canaries would otherwise write more than the store does.
	canaryWaitingInterval = 500 * time.Millisecond
)

func newPowerMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	kill, err := process.NewPowerCutMeter(process.BenchOf(b.Bench), site, d)
	if err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &powerMeter{
		KillMeter: kill.(*process.KillMeter), torn: d.Has("prefix"),
		prefixFraction: d.Float("prefix") / 100,
	}
	for _, n := range nodes {
		w := b.newCanary(n)
		if zeroesTail(d) {
			w.tailPath = w.logPath + "-tail"
		}
		m.canaries = append(m.canaries, w)
	}
	return m, nil
}

func (b *Bench) newCanary(n *cluster.Node) *canary {
	if n.OwnDisk() {
		count, _ := b.canaryCounts.LoadOrStore(n.Name(), new(atomic.Int64))
		i := 2 * int(count.(*atomic.Int64).Add(1))
		return &canary{node: n, logPath: n.ProbeFile(i), blockPath: n.ProbeFile(i + 1)}
	}
	name := filepath.Join(n.Data(), fmt.Sprintf("%s-%d-%d", faultfs.ProbeFilePrefix, os.Getpid(),
		tenant.UniqueIDs.Add(1)))
	return &canary{node: n, logPath: name + "-log", blockPath: name + "-block"}
}

// start makes the canary durable and keeps writing to it.
func (c *canary) start() error {
	mount := c.node.Remounts()
	log, block, err := c.openFiles(make([]byte, cluster.ProbeFileBytes))
	if err != nil {
		return fmt.Errorf("create a canary file on %s's disk: %w", c.node.Name(), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.done = make(chan struct{})
	go func() {
		defer close(c.done)
		for {
			for err == nil && ctx.Err() == nil {
				if err = c.write(log, block); err == nil {
					c.awaitNextWrite(ctx, mount)
				}
			}
			if err == nil && c.node.Remounts() != mount { // the whole power loss happened between two writes
				err = c.write(log, block)
			}
			log.Close()
			block.Close()
			// The writes have ended because the canary was stopped, the power has failed, or the disk has an error.
			if err == nil || !c.awaitsTrigger.Load() || c.node.Remounts() == mount {
				c.mu.Lock()
				c.writeErr = err
				c.mu.Unlock()
				return
			}
			mount = waitForRemount(ctx, c.node.Remounts)
			c.mu.Lock()
			c.writtenRecords = c.syncedRecords
			c.blockWrites = 0
			c.mu.Unlock()
			log, block, err = c.openFiles(nil)
		}
	}()
	return nil
}

// awaitNextWrite sleeps until the next write is due. mount is the disk's remount count when the files were opened.
func (c *canary) awaitNextWrite(ctx context.Context, mount int64) {
	for range canaryWaitingInterval / canaryWriteInterval {
		if !clock.Sleep(ctx, canaryWriteInterval) || !c.awaitsTrigger.Load() || c.node.Remounts() != mount {
			return
		}
	}
}

// openFiles opens both files. It durably writes initialLog to the log, and the base contents to the block file.
func (c *canary) openFiles(initialLog []byte) (log, block *os.File, err error) {
	if err := c.writeTail(); err != nil {
		return nil, nil, err
	}
	if log, err = overwriteDurably(c.logPath, initialLog, 0); err != nil {
		return nil, nil, err
	}
	if block, err = overwriteDurably(c.blockPath, canaryBlock(0), 0); err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	return log, block, nil
}

// write appends one fsynced record to the log, and then overwrites the block file without an fsync.
func (c *canary) write(log, block *os.File) error {
	c.mu.Lock()
	i := c.writtenRecords
	c.writtenRecords++
	c.mu.Unlock()
	if err := writeSynced(log, canaryRecord(i), i%canaryRingRecords*canaryRecordBytes); err != nil {
		return err
	}
	c.mu.Lock()
	c.blockWrites++
	k := c.blockWrites
	c.mu.Unlock()
	if _, err := block.WriteAt(canaryBlock(k), 0); err != nil {
		return err
	}
	// Count the record as synced only now that a later write has succeeded. An fsync that is in progress while ext4
	// shuts down may succeed without effect (seen with Linux 6.18), but no write succeeds after the shutdown.
	c.mu.Lock()
	c.syncedRecords++
	c.mu.Unlock()
	return nil
}

// isAwaitingFirstWrite reports whether the canary has yet to write both synced and unsynced data.
func (c *canary) isAwaitingFirstWrite() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.syncedRecords == 0 && c.writeErr == nil
}

// overwriteDurably opens a file and writes to it durably.
func overwriteDurably(path string, b []byte, off int64) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := writeSynced(f, b, off); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func writeSynced(f *os.File, b []byte, off int64) error {
	if _, err := f.WriteAt(b, off); err != nil {
		return err
	}
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// inspect reads the canary's files after a power loss. tearOffset is how many bytes of a torn write should survive.
func (c *canary) inspect(tearOffset int64) (r canaryResult, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := canaryFiles{
		ringRecords: canaryRingRecords, syncedRecords: c.syncedRecords, writtenRecords: c.writtenRecords,
		blockWrites: c.blockWrites,
	}
	if files.log, err = os.ReadFile(c.logPath); err != nil {
		return r, err
	}
	if files.block, err = os.ReadFile(c.blockPath); err != nil {
		return r, err
	}

	r = files.compare()
	r.WritesFailed = c.writeErr != nil
	r.TailMismatch = c.inspectTail(tearOffset)
	return r, nil
}

func (m *powerMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if _, err := m.KillMeter.Baseline(ctx); err != nil {
		return fault.Reading{}, err
	}
	for _, w := range m.canaries {
		w.awaitsTrigger.Store(fault.HasTrigger(ctx))
		if err := w.start(); err != nil {
			return fault.Reading{}, err
		}
	}
	fault.WaitForSamples(ctx, baselineDuration,
		func() bool { return !slices.ContainsFunc(m.canaries, (*canary).isAwaitingFirstWrite) })
	n := int64(0)
	for _, w := range m.canaries {
		w.mu.Lock()
		n += w.syncedRecords
		err := w.writeErr
		w.mu.Unlock()
		if err != nil {
			return fault.Reading{}, fmt.Errorf("write a canary file on %s's disk: %w", w.node.Name(), err)
		}
	}
	return fault.Reading{Values: map[string]any{"synced_n": n}}, ctx.Err()
}

// Fires is called just before the injection. It stops the canaries from resuming after a power loss, because the next
// power loss is the measured fault.
func (m *powerMeter) Fires() {
	for _, w := range m.canaries {
		w.awaitsTrigger.Store(false)
	}
	m.KillMeter.Fires()
}

func (m *powerMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	killed, dead, err := m.KillMeter.Measure(ctx, d)
	if err != nil {
		return killed, dead, err
	}
	s, err := m.samples()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	s.Kill = innerVerdictOf(killed, dead)
	return fault.Judge(judgePowerLoss, s, d)
}

// samples stops all canaries, and returns what they and the nodes lost.
func (m *powerMeter) samples() (powerSamples, error) {
	s := powerSamples{Torn: m.torn, TearOffset: canaryTearOffset(m.prefixFraction), InRealRun: m.B.Played}
	for _, c := range m.canaries {
		c.stop()
		<-c.done
		name := c.node.Name()
		result, err := c.inspect(s.TearOffset)
		if err != nil {
			return s, fmt.Errorf("read a canary file on %s's disk: %w", name, err)
		}
		s.Nodes = append(s.Nodes, powerNode{
			Node: name, OwnDisk: c.node.OwnDisk(), Canary: result, Loss: m.lossOf(name),
		})
	}
	return s, nil
}

// lossOf returns the data that a node itself lost in its latest power loss.
func (m *powerMeter) lossOf(node string) storeLoss {
	stored, _ := BenchOf(m.B.Bench).powerLosses.Load(node)
	loss, _ := stored.(faultfs.Loss)
	return storeLoss{
		Own: loss.Own, Default: loss.Default, WrittenBack: loss.WrittenBack, MaxAge: loss.MaxAge,
		Unsynced: loss.Unsynced, StrictOnly: loss.StrictOnly, Zeroed: loss.Zeroed, Partial: loss.Partial,
	}
}

// Healed checks that the nodes are ready, that no fsynced canary data was lost, and that the disks accept synced
// writes.
func (m *powerMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if m.StaysDown {
		return m.VerifyStillDown()
	}
	s, err := m.samples()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	ready := map[string]bool{}
	for _, st := range m.B.Cluster.AllStatuses(ctx) {
		ready[st.Node] = st.Ready
	}
	for i, c := range m.canaries {
		s.Nodes[i].Ready = ready[c.node.Name()]
		f, err := overwriteDurably(c.logPath, canaryRecord(0), canaryRingRecords*canaryRecordBytes)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			s.Nodes[i].WriteError = err.Error()
		}
	}
	return fault.JudgeHeal(judgePowerHeal, s)
}

func (m *powerMeter) Close() error {
	for _, w := range m.canaries {
		if w.stop == nil {
			continue
		}
		w.stop()
		select {
		case <-w.done:
			if !w.node.OwnDisk() {
				for _, name := range []string{w.logPath, w.blockPath, w.tailPath} {
					_ = os.Remove(name) // a leftover file is removed with the node's data after the run
				}
			}
		case <-time.After(closeTimeout): // the canary is blocked in a file operation
		}
	}
	return m.KillMeter.Close()
}
