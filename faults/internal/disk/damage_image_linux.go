package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/quantity"
)

const (
	damageBlockBytes = 4096
	maxSnapshotBytes = 512 << 20 // the limit on the size of a fileSnapshot, not counting blocks of zeros
)

// A fileSnapshot is an in-memory copy of some files, keyed by path.
type fileSnapshot map[string]*fileContent

// A fileContent is a file without its blocks of zeros. Stores preallocate such blocks, and damage there would be
// harmless.
type fileContent struct {
	size   int64
	blocks map[int64][]byte // the blocks that are not all zeros, keyed by file offset
}

// readSnapshot reads the regular files of a node that match a glob.
func readSnapshot(data fs.FS, glob string) (fileSnapshot, error) {
	im := fileSnapshot{}
	total := 0
	err := fs.WalkDir(data, ".", func(name string, e fs.DirEntry, err error) error {
		// Skip the writable layer of a container, which mostly holds files of the container image.
		if name == faultfs.ContainerLayerDir && !strings.HasPrefix(glob, name+"/") {
			return fs.SkipDir
		}
		selected := !strings.HasPrefix(name, faultfs.ProbeFilePrefix) && faultfs.MatchGlob(glob, name)
		if err != nil || !e.Type().IsRegular() || !selected {
			return ignoreMissing(err)
		}
		f, err := data.Open(name)
		if err != nil {
			return ignoreMissing(err)
		}
		defer f.Close()
		c := &fileContent{blocks: map[int64][]byte{}}
		buf := make([]byte, 1<<20)
		zeros := make([]byte, damageBlockBytes)
		for im[name] = c; err == nil; {
			var n int
			n, err = io.ReadFull(f, buf)
			for block := range slices.Chunk(buf[:n], damageBlockBytes) {
				if !bytes.Equal(block, zeros[:len(block)]) {
					c.blocks[c.size] = bytes.Clone(block)
					total += len(block)
				}
				c.size += int64(len(block))
			}
			if total > maxSnapshotBytes {
				return fault.ErrorWithRemedy("select fewer", "the files that match %s hold more than %d MiB", glob,
					maxSnapshotBytes>>20)
			}
		}
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return nil
		}
		return err
	})
	return im, err
}

// ignoreMissing drops the error for a file that a running node has just removed.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// block returns the first n bytes of the block at a file offset, with zeros where the file has no data.
func (c *fileContent) block(at int64, n int) []byte {
	b := make([]byte, n)
	copy(b, c.blocks[at])
	return b
}

// A fileEdit is the damage to one file.
type fileEdit struct {
	file   string
	size   int64
	blocks map[int64][]byte // the new contents of the changed blocks, keyed by file offset
}

// chooseEdits randomly chooses the damage that the fault parameters d request. older holds the files at an earlier
// time, which are needed for "how: stale".
func chooseEdits(now, older fileSnapshot, d fault.Dose, rng *rand.Rand) (edits []fileEdit, err error) {
	// Uint64 is the only method of rand.Rand whose values are guaranteed to stay the same in other Go versions.
	randomBelow := func(n int) int { return int(rng.Uint64() % uint64(n)) }
	candidates := map[string][]int64{}
	for name, c := range now {
		for _, at := range slices.Sorted(maps.Keys(c.blocks)) {
			was := older[name]
			b := c.blocks[at]
			if d.String("how") != "stale" || (was != nil && at < was.size && !bytes.Equal(was.block(at, len(b)), b)) {
				candidates[name] = append(candidates[name], at)
			}
		}
	}
	names := slices.Sorted(maps.Keys(candidates))
	switch {
	case len(names) > 0:
	case len(now) > 0 && d.String("how") == "stale":
		return nil, fault.ErrorWithRemedy("raise age or the load",
			"no block of a file that matches %s changed within the age",
			d.String("file"))
	default:
		return nil, fmt.Errorf("no file with data matches %s", d.String("file"))
	}
	for range min(max(int(d.Float("files")), 1), len(names)) {
		i := randomBelow(len(names))
		c := now[names[i]]
		offsets := candidates[names[i]]
		e := fileEdit{file: names[i], size: c.size, blocks: map[int64][]byte{}}
		names = slices.Delete(names, i, i+1)
		used := func(at int64) int { return len(bytes.TrimRight(c.blocks[at], "\x00")) }
		switch at := offsets[randomBelow(len(offsets))]; d.String("how") {
		case "stale":
			e.blocks[at] = older[e.file].block(at, len(c.blocks[at]))
		case "truncate":
			if last := offsets[len(offsets)-1]; d.Has("size_bytes") {
				e.size = max(last+int64(used(last))-int64(d.Float("size_bytes")), 0)
			} else {
				e.size = at + int64(randomBelow(used(at)))
			}
		default:
			flippableBits := 0
			for _, at := range offsets {
				flippableBits += 8 * used(at)
			}
			for left := min(bitsToFlip(d), flippableBits); left > 0; at = offsets[randomBelow(len(offsets))] {
				if e.blocks[at] == nil {
					e.blocks[at] = bytes.Clone(c.blocks[at])
				}
				if bit := randomBelow(8 * used(at)); (e.blocks[at][bit/8]^c.blocks[at][bit/8])>>(bit%8)&1 == 0 {
					e.blocks[at][bit/8] ^= 1 << (bit % 8)
					left--
				}
			}
		}
		edits = append(edits, e)
	}
	return edits, nil
}

func bitsToFlip(d fault.Dose) int { return max(int(d.Float("bits")), 1) }

// A damageRecord holds a node's files before and after the damage, and at an earlier time for "how: stale".
type damageRecord struct{ older, before, after fileSnapshot }

// verify describes each file that changed and counts the bits that differ. It returns an error unless the change is
// what the fault parameters d request.
func (r damageRecord) verify(d fault.Dose) (changes []string, allFlipped int, err error) {
	for _, name := range slices.Sorted(maps.Keys(r.before)) {
		was := r.before[name]
		is := r.after[name]
		if is == nil {
			return nil, 0, fmt.Errorf("%s is gone", name)
		}
		var changed []int64
		flipped := 0
		for at := int64(0); at < min(was.size, is.size); at += damageBlockBytes {
			n := int(min(damageBlockBytes, is.size-at))
			if (was.blocks[at] == nil && is.blocks[at] == nil) || bytes.Equal(was.block(at, n), is.block(at, n)) {
				continue
			}
			changed = append(changed, at)
			now := is.block(at, n)
			for i, b := range was.block(at, n) {
				flipped += bits.OnesCount8(b ^ now[i])
			}
		}
		switch how, old := d.String("how"), r.older[name]; {
		case changed == nil && is.size == was.size:
		case how == "truncate" && changed == nil && is.size < was.size:
			changes = append(changes, fmt.Sprintf("%s cut from %d to %d bytes", name, was.size, is.size))
		case how == "flip" && is.size == was.size && flipped == bitsToFlip(d):
			changes = append(changes, fmt.Sprintf("%s of %s flipped, from the block at %d on",
				quantity.Plural(flipped, "bit"), name, changed[0]))
		case how == "stale" && is.size == was.size && len(changed) == 1 && old != nil &&
			bytes.Equal(old.block(changed[0], damageBlockBytes), is.block(changed[0], damageBlockBytes)):
			changes = append(changes, fmt.Sprintf("the block at %d of %s has its older content", changed[0], name))
		default:
			return nil, 0, fmt.Errorf("%s: %d bytes (before: %d), %d bits differ", name, is.size, was.size, flipped)
		}
		allFlipped += flipped
	}
	if changes == nil {
		return nil, 0, errors.New("its files are unchanged")
	}
	return changes, allFlipped, nil
}
