package disk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// A powerLoss kills a node and takes from its disk what is not durable; torn
// leaves all of it but the end of each file's last write.
type powerLoss struct {
	b    *Bench
	torn bool
	own  bool // the file system is the node's own and is shut down
}

func newPowerLoss(torn bool) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &powerLoss{b: b, torn: torn} }
}

func newShutdown(b *Bench) fault.Provider { return &powerLoss{b: b, own: true} }

// Probe has the disks keep from now on what they would lose: what was not
// durable by then will not be lost.
func (f *powerLoss) Probe(ctx context.Context) error {
	if f.own {
		return f.probeOwn()
	}
	if err := faultfs.Probe(); err != nil || f.b.Bench == nil {
		return err
	}
	for _, n := range f.b.Cluster.Nodes() {
		if err := n.ArmDisk(ctx, f.torn); err != nil {
			return err
		}
	}
	return nil
}

func (f *powerLoss) probeOwn() error {
	if err := cluster.ProbeLoop(); err != nil || f.b.Bench == nil {
		return err
	}
	for _, n := range f.b.Cluster.Nodes() {
		if !n.OwnDisk() {
			return &fault.Unsupported{
				What: "power.loss by ext4", Why: "the nodes' disks are not file systems of their own",
				Cure: "write provider: ext4 in a scenario whose other faults do not need slowfs; the nodes then start with file systems of their own",
			}
		}
	}
	return nil
}

// Bound refuses to lose what a kernel's own file system keeps.
func (f *powerLoss) Bound(d fault.Dose) error {
	if f.own && strict(d) {
		return errors.New("names: synced: ext4 itself decides which file names survive; use provider: fuse")
	}
	return nil
}

// strict says whether names are to be lost whose directory was not synced.
func strict(d fault.Dose) bool { return d.String("names") == "synced" }

// KeepFor returns what slowfs must journal from the nodes' first start on for these faults;
// nil if none of them cuts the power.
func KeepFor(fs []plan.Fault) (k *faultfs.Keep) {
	for _, f := range fs {
		if f.Kind == "disk.torn" || f.Kind == "power.loss" && f.Provider != "ext4" {
			k = cmp.Or(k, new(faultfs.Keep))
			k.Torn = k.Torn || f.Kind == "disk.torn"
			k.Names = k.Names || strict(f.Params)
		}
	}
	return k
}

// Prepare has the disks keep what a dose needs beyond what they do for any.
func (f *powerLoss) Prepare(ctx context.Context, d fault.Dose) error {
	if f.own || !strict(d) {
		return nil
	}
	for _, n := range f.b.Cluster.Nodes() {
		if err := n.KeepForLoss(ctx, faultfs.Keep{Names: true}); err != nil {
			return err
		}
	}
	return nil
}

// lose is the power loss of one node's disk.
func (f *powerLoss) lose(ctx context.Context, n *cluster.Node, d fault.Dose) (err error) {
	var loss faultfs.Loss
	switch {
	case f.own:
		return n.ShutdownDisk(ctx)
	case f.torn:
		loss, err = n.LoseDisk(ctx, d.Float("prefix")/100)
	case strict(d):
		loss, err = n.LoseNames(ctx)
	default:
		loss, err = n.LoseDisk(ctx, -1)
	}
	f.b.losses.Store(n.Name(), loss)
	return err
}

// midWriteWithin is how long a torn write is waited for: a node that writes at all does so within that.
const midWriteWithin = 500 * time.Millisecond

// midWrite brings nodes into the middle of a write: no fsync comes to its end, until
// each has written something that is not durable. Without it power would mostly fail
// between two writes, where there is nothing to tear.
func (f *powerLoss) midWrite(ctx context.Context, nodes []string) (fault.Injection, error) {
	hold, err := f.b.disks.Inject(ctx, nodes, fault.Dose{}, func(fault.Dose) (faultfs.Rules, error) {
		return faultfs.Rules{Hang: []faultfs.Op{faultfs.Fsync}}, nil
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, midWriteWithin)
	defer cancel()
	for _, name := range nodes {
		for {
			n, err := f.b.Node(name)
			if err != nil {
				return hold, err
			}
			// One that cannot be asked has nothing to tear, as the meter will see.
			if st, err := n.DiskStats(ctx); err != nil || st.Unsynced > 0 || !fault.Sleep(ctx, time.Millisecond) {
				break
			}
		}
	}
	return hold, nil
}

func (f *powerLoss) Inject(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	if f.torn && f.b.Played {
		hold, err := f.midWrite(ctx, site.Nodes)
		if hold != nil {
			defer func() { err = errors.Join(err, hold.Heal(context.WithoutCancel(ctx))) }()
		}
		if err != nil {
			return nil, err
		}
	}
	dead, err := process.At(f.b.Bench).Downs.Inject(ctx, site.Nodes, fault.Dose{}, func(fault.Dose) (syscall.Signal, error) { return syscall.SIGKILL, nil })
	if err != nil {
		return nil, err
	}
	died := time.Now()
	for _, name := range site.Nodes {
		n, err := f.b.Node(name)
		if err == nil {
			err = f.lose(context.WithoutCancel(ctx), n, d) // nothing is half lost
		}
		if err != nil {
			heal, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealWithin)
			defer cancel()
			return nil, errors.Join(err, dead.Heal(heal))
		}
	}
	return process.At(f.b.Bench).ComeBack(ctx, site.Nodes, dead, died, d.Duration("restart")), nil
}

// A powerMeter is a killMeter that also has witnesses on the nodes' disks, written
// until the power goes: a log of records, each synced, none of which may be missing;
// and blocks written again and again over synced ones, never synced themselves, of
// which nothing may be left. With a torn write, the last of the blocks must be there
// up to where it was cut, and the one before it from there on.
type powerMeter struct {
	*process.KillMeter
	torn      bool
	share     float64
	witnesses []*witness
}

// A witness is on one node's disk.
type witness struct {
	n    *cluster.Node
	dir  string // below the node's data
	base []byte // what the block holds durably

	mu     sync.Mutex
	synced int64 // records whose fsync has returned
	begun  int64 // records written, the last perhaps not synced
	blocks int64 // blocks written, the last perhaps only begun
	failed error

	stop context.CancelFunc
	done chan struct{}
}

const (
	witnessRecord = 256
	witnessBlock  = 32 << 10
	witnessPace   = 20 * time.Millisecond
	sector        = 512
)

func meterPower(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	kill, err := process.MeterKill(process.At(b.Bench), site, d)
	if err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &powerMeter{KillMeter: kill.(*process.KillMeter), torn: d.Has("prefix"), share: d.Float("prefix") / 100}
	for _, n := range nodes {
		m.witnesses = append(m.witnesses, &witness{n: n, dir: fmt.Sprintf(".bo-probe-%d-%d", os.Getpid(), tenant.Probes.Add(1))})
	}
	return m, nil
}

func (w *witness) at(name string) string { return filepath.Join(w.n.Data(), w.dir, name) }

func (w *witness) record(i int64) []byte {
	b := bytes.Repeat([]byte{byte(i%255 + 1)}, witnessRecord)
	binary.BigEndian.PutUint64(b, uint64(i))
	return b
}

// block is the i-th one: every sector of it says so.
func (w *witness) block(i int64) []byte {
	b := make([]byte, witnessBlock)
	for at := range b {
		b[at] = byte(i) ^ byte(at/sector)
	}
	for at := 0; at < len(b); at += sector {
		binary.BigEndian.PutUint64(b[at:], uint64(i))
	}
	return b
}

// start makes the witness durable and goes on writing to it.
func (w *witness) start() error {
	if err := os.Mkdir(w.at(""), 0o700); err != nil {
		return fmt.Errorf("make a witness on %s's disk: %w", w.n.Name(), err)
	}
	var files [2]*os.File
	for i, name := range []string{"log", "block"} {
		f, err := os.Create(w.at(name))
		if err != nil {
			return err
		}
		files[i] = f
	}
	log, block := files[0], files[1]
	w.base = w.block(0)
	_, err := block.WriteAt(w.base, 0)
	err = errors.Join(err, block.Sync(), log.Sync(), syncDirectory(w.at("")), syncDirectory(w.n.Data()))
	if err != nil {
		return errors.Join(fmt.Errorf("make a witness on %s's disk durable: %w", w.n.Name(), err), log.Close(), block.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.stop, w.done = cancel, make(chan struct{})
	go func() {
		defer close(w.done)
		defer log.Close()
		defer block.Close()
		for ctx.Err() == nil {
			if err := w.write(log, block); err != nil { // the power is gone, or the disk is not well
				w.mu.Lock()
				w.failed = err
				w.mu.Unlock()
				return
			}
			fault.Sleep(ctx, witnessPace)
		}
	}()
	return nil
}

func (w *witness) write(log, block *os.File) error {
	w.mu.Lock()
	i := w.begun
	w.begun++
	w.mu.Unlock()
	if _, err := log.WriteAt(w.record(i), i*witnessRecord); err != nil {
		return err
	}
	if err := log.Sync(); err != nil {
		return err
	}
	w.mu.Lock()
	w.blocks++
	k := w.blocks
	w.mu.Unlock()
	if _, err := block.WriteAt(w.block(k), 0); err != nil {
		return err
	}
	// Only now: an fsync that is on while ext4 is shut down may return well and
	// have done nothing (seen with Linux 6.18); but no write goes well after that.
	w.mu.Lock()
	w.synced++
	w.mu.Unlock()
	return nil
}

func syncDirectory(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// A remnant is what is left of a witness.
type remnant struct {
	lost   int64 // bytes that were synced
	kept   int64 // bytes that were not
	prefix int64 // bytes of the last block that are there
	cut    int64 // where it should have been cut
	torn   bool  // it is exactly the last block before, the one before it behind
	synced int64
}

func (w *witness) look(share float64) (r remnant, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	log, err := os.ReadFile(w.at("log"))
	if err != nil {
		return r, err
	}
	block, err := os.ReadFile(w.at("block"))
	if err != nil {
		return r, err
	}
	r.synced = w.synced
	for i := range w.synced {
		if have := log[min(i*witnessRecord, int64(len(log))):]; !bytes.HasPrefix(have, w.record(i)) {
			r.lost += witnessRecord
		}
	}
	// A record whose fsync was on may be there.
	r.kept += max(int64(len(log))-w.begun*witnessRecord, 0)
	if len(block) != witnessBlock {
		r.lost += max(int64(witnessBlock-len(block)), 0)
		return r, nil
	}
	for at := 0; at < witnessBlock; at += sector {
		if !bytes.Equal(block[at:at+sector], w.base[at:at+sector]) {
			r.kept += sector
		}
	}
	r.cut = int64(share*witnessBlock) / sector * sector
	// The last one may not have got so far as to be written at all.
	for _, k := range []int64{w.blocks, w.blocks - 1} {
		if k < 1 {
			break
		}
		last, before := w.block(k), w.block(k-1)
		n := 0
		for n < witnessBlock && bytes.Equal(block[n:n+sector], last[n:n+sector]) {
			n += sector
		}
		if bytes.Equal(block[n:], before[n:]) && n < witnessBlock {
			r.prefix, r.torn = int64(n), true
			if r.prefix == r.cut {
				break
			}
		}
	}
	return r, nil
}

func (m *powerMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if _, err := m.KillMeter.Baseline(ctx); err != nil {
		return fault.Reading{}, err
	}
	for _, w := range m.witnesses {
		if err := w.start(); err != nil {
			return fault.Reading{}, err
		}
	}
	fault.Sleep(ctx, diskBase)
	n := int64(0)
	for _, w := range m.witnesses {
		w.mu.Lock()
		n += w.synced
		err := w.failed
		w.mu.Unlock()
		if err != nil {
			return fault.Reading{}, fmt.Errorf("write to a witness on %s's disk: %w", w.n.Name(), err)
		}
	}
	return fault.Reading{Values: map[string]any{"synced_n": n}}, ctx.Err()
}

func (m *powerMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	killed, dead, err := m.KillMeter.Measure(ctx, d)
	if err != nil {
		return killed, dead, err
	}
	reading, bad, err := m.look()
	if err != nil {
		return reading, fault.Answer{}, err
	}
	reading.Values["down_ns"] = killed.Values["down_ns"]
	if !dead.Yes {
		bad = append(bad, dead.Why)
	}
	v := fault.Dose(reading.Values)
	own, spared := m.lost()
	reading.Values["node_lost_n"] = own
	if m.torn && m.B.Played {
		bad = append(bad, spared...)
	}
	why := fmt.Sprintf("all %.0f synced bytes of the witnesses are there, and %.0f of the others; the nodes themselves lost something of %d files or names", v.Float("synced_bytes"), v.Float("unsynced_kept_bytes"), own)
	if m.torn {
		why = fmt.Sprintf("all %.0f synced bytes of the witnesses are there, and of the last write %.4g %%", v.Float("synced_bytes"), v.Float("percent"))
	}
	if bad != nil {
		return reading, fault.Answer{Why: strings.Join(bad, "; ")}, nil
	}
	return reading, fault.Answer{Yes: true, Why: why + "; " + dead.Why}, nil
}

// lost is how many files and names of the nodes' own lost something, and which nodes
// lost nothing.
func (m *powerMeter) lost() (own int, spared []string) {
	for _, w := range m.witnesses {
		v, _ := At(m.B.Bench).losses.Load(w.n.Name())
		loss, _ := v.(faultfs.Loss)
		if own += loss.Own; loss.Own == 0 {
			spared = append(spared, w.n.Name()+" was not affected: it was not writing when its power failed")
		}
	}
	return own, spared
}

// look reads what is left of all witnesses and says what should not be so.
func (m *powerMeter) look() (fault.Reading, []string, error) {
	var bad []string
	var all remnant
	for _, w := range m.witnesses {
		w.stop()
		<-w.done
		r, err := w.look(m.share)
		if err != nil {
			return fault.Reading{}, nil, fmt.Errorf("read the witness on %s's disk: %w", w.n.Name(), err)
		}
		all.synced, all.lost, all.kept = all.synced+r.synced, all.lost+r.lost, all.kept+r.kept
		all.prefix, all.cut = r.prefix, r.cut
		name := w.n.Name()
		w.mu.Lock()
		failed := w.failed
		w.mu.Unlock()
		switch {
		case failed == nil:
			bad = append(bad, fmt.Sprintf("%s: its disk took writes all the time", name))
		case r.lost > 0:
			bad = append(bad, fmt.Sprintf("%s: %d bytes that were synced are lost", name, r.lost))
		case m.torn && !r.torn:
			bad = append(bad, fmt.Sprintf("%s: the last write is not cut", name))
		case m.torn && r.prefix != r.cut:
			bad = append(bad, fmt.Sprintf("%s: %d bytes of the last write are there, not %d", name, r.prefix, r.cut))
		case !m.torn && r.kept > 0 && !w.n.OwnDisk(): // a kernel writes back when it likes, slowfs does not
			bad = append(bad, fmt.Sprintf("%s: %d bytes that were not synced are there", name, r.kept))
		}
	}
	values := map[string]any{"synced_bytes": all.synced*witnessRecord + witnessBlock*int64(len(m.witnesses)), "synced_lost_bytes": all.lost}
	if m.torn {
		values["percent"] = 100 * float64(all.prefix) / witnessBlock
		values["asked_percent"] = 100 * math.Floor(m.share*witnessBlock/sector) * sector / witnessBlock
	} else {
		values["unsynced_kept_bytes"] = all.kept
	}
	return fault.Reading{Values: values}, bad, nil
}

// Healed: the nodes serve again, what they had synced is still there, and their
// disks take and keep writes.
func (m *powerMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	reading, _, err := m.look()
	if err != nil {
		return reading, fault.Answer{}, err
	}
	var bad []string
	if lost := fault.Dose(reading.Values).Float("synced_lost_bytes"); lost > 0 {
		bad = append(bad, fmt.Sprintf("%.0f bytes that were synced are lost", lost))
	}
	ready := map[string]bool{}
	for _, st := range m.B.Cluster.Statuses(ctx) {
		ready[st.Node] = st.Ready
	}
	for _, w := range m.witnesses {
		if !ready[w.n.Name()] {
			bad = append(bad, w.n.Name()+" is not ready")
		}
		name := w.at("again")
		err := os.WriteFile(name, w.base, 0o600)
		if err == nil {
			err = syncDirectory(name)
		}
		if err := errors.Join(err, os.Remove(name)); err != nil {
			bad = append(bad, fmt.Sprintf("%s: write again: %v", w.n.Name(), err))
		}
	}
	if bad != nil {
		return reading, fault.Answer{Why: strings.Join(bad, "; ")}, nil
	}
	return reading, fault.Answer{Yes: true, Why: "the nodes are ready, all synced bytes of the witnesses are there, and their disks take writes"}, nil
}

func (m *powerMeter) Close() error {
	for _, w := range m.witnesses {
		if w.stop == nil {
			continue
		}
		w.stop()
		select {
		case <-w.done:
			_ = os.RemoveAll(w.at("")) // the node's data goes with the run
		case <-time.After(closeWithin): // in an operation that hangs
		}
	}
	return m.KillMeter.Close()
}
