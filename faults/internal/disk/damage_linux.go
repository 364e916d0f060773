package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// injectDamage kills the nodes, damages their files, and starts them again.
func (b *Bench) injectDamage(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	older := make([]fileSnapshot, len(nodes))
	if d.String("how") == "stale" {
		for i, n := range nodes {
			if older[i], err = snapshotOf(n, d); err != nil {
				return nil, err
			}
		}
		clock.Sleep(ctx, cmp.Or(d.Duration("age"), time.Second))
	}
	kill := func(fault.Dose) (syscall.Signal, error) { return syscall.SIGKILL, nil }
	dead, err := process.BenchOf(b.Bench).Downs.Inject(ctx, site.Nodes, d, kill)
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		if err := b.applyDamage(ctx, n, older[i], d); err != nil {
			return nil, fault.HealAfterError(ctx, fmt.Errorf("damage the data of %s: %w", n.Name(), err), dead)
		}
	}
	inj := &damageInjection{
		process.BenchOf(b.Bench).RestartOnHeal(ctx, site.Nodes, dead, time.Now(), d.Duration("restart")), b,
		nodes,
	}
	if finite, ok := inj.Injection.(fault.FiniteInjection); ok {
		return struct {
			*damageInjection
			fault.FiniteInjection
		}{inj, finite}, nil
	}
	return inj, nil
}

// snapshotOf reads the files of a node that the fault parameters d select. It does not follow symlinks out of the
// node's data directory.
func snapshotOf(n *cluster.Node, d fault.Dose) (fileSnapshot, error) {
	root, err := os.OpenRoot(n.Data())
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return readSnapshot(root.FS(), d.String("file"))
}

// applyDamage changes the files of a node that is down, and stores their contents before and after for the meter.
func (b *Bench) applyDamage(ctx context.Context, n *cluster.Node, older fileSnapshot, d fault.Dose) error {
	before, err := snapshotOf(n, d)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(n.Data())
	if err != nil {
		return err
	}
	defer root.Close()

	edits, err := chooseEdits(before, older, d, seed.Stream(b.Seed, fmt.Sprint("damage/", n.Name(), "/", n.Lives())))
	if err != nil && len(before) == 0 {
		return fmt.Errorf("%w; the node has %s", err, cmp.Or(joinFirstFew(listDataFiles(root.FS())), "no data"))
	}
	if err != nil {
		return err
	}

	n.AllowExit(true) // a store that refuses to start on damaged data behaves correctly
	for _, e := range edits {
		f, err := root.OpenFile(e.file, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		errs := []error{f.Truncate(e.size)}
		for at, block := range e.blocks {
			_, err := f.WriteAt(block, at)
			errs = append(errs, err)
		}
		if err := errors.Join(append(errs, f.Sync(), f.Close())...); err != nil {
			return err
		}
	}
	after, err := snapshotOf(n, d)
	b.damageRecords.Store(n.Name(), damageRecord{older, before, after})
	return errors.Join(err, ctx.Err())
}

// A damageInjection keeps nodes with damaged files down until they are restarted.
type damageInjection struct {
	fault.Injection
	b     *Bench
	nodes []*cluster.Node
}

// Heal starts the nodes. If a node refuses to start on its damaged data, the run continues without it, as long as a
// majority is left.
func (d *damageInjection) Heal(ctx context.Context) error {
	err := d.Injection.Heal(ctx)
	if !cluster.OnlyNotReady(err) {
		return err
	}
	for _, n := range d.nodes {
		if !n.Running() && n.IsMember() && len(n.Peers())-1 > len(n.Replicas())/2 {
			n.SetMembership(cluster.Removed)
			if d.b.Played {
				d.b.Emit(run.Event{Type: run.Note, Kind: run.WarningNote, Text: refusedToStartMessage(n)})
			}
		}
	}
	return d.Injection.Heal(ctx)
}

func refusedToStartMessage(n *cluster.Node) string {
	return n.Name() + " refused to start on its damaged data, and the run continues without it"
}

// A damageMeter verifies disk.damage. It compares the contents of the nodes' files before and after the damage.
type damageMeter struct {
	*process.KillMeter
	b       *Bench
	records map[string]damageRecord
}

// calibrationFile is the file that calibration damages instead of the node's own data.
const calibrationFile = "bo-calibrate.data"

func newDamageMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	for _, n := range nodes {
		if !b.Played && d.String("file") == calibrationFile {
			data := tenant.RandomBytes(damageBlockBytes)
			err = errors.Join(err, os.WriteFile(filepath.Join(n.Data(), calibrationFile), data, 0o600))
		}
	}
	if err != nil {
		return nil, err
	}
	// Pass no expected downtime, because the time to apply the damage adds to the downtime.
	kill, err := process.NewKillMeter(process.BenchOf(b.Bench), site, nil)
	if err != nil {
		return nil, err
	}
	return &damageMeter{kill.(*process.KillMeter), b, map[string]damageRecord{}}, nil
}

func (m *damageMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, dead, err := m.KillMeter.Measure(ctx, d)
	if err != nil || !dead.Yes {
		return r, dead, err
	}

	s := damageSamples{Kill: innerVerdictOf(r, dead)}
	for _, n := range m.Nodes {
		if record, ok := m.b.damageRecords.LoadAndDelete(n.Name()); ok {
			m.records[n.Name()] = record.(damageRecord)
		}
		s.Nodes = append(s.Nodes, damagedNode{Node: n.Name(), Changes: m.records[n.Name()].changes()})
	}
	return fault.Judge(judgeDamage, s, d)
}

func (m *damageMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	var states []string
	for _, n := range m.Nodes {
		switch {
		case n.Membership() == cluster.Removed:
			states = append(states, refusedToStartMessage(n))
		case n.Status(ctx).Ready || (!n.Serves() && n.Running()):
			states = append(states, n.Name()+" is ready")
		default:
			return fault.AnswerNo(nil, "%s is not ready", n.Name())
		}
	}
	return fault.AnswerYes(nil, "%s", strings.Join(states, "; "))
}
