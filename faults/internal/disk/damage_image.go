package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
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
		if name == faultfs.ContainerLayerDir && !strings.HasPrefix(path.Clean(glob)+"/", name+"/") {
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

// listDataFiles returns the paths of a node's files that are not empty, without a container's writable layer.
func listDataFiles(data fs.FS) (paths []string) {
	_ = fs.WalkDir(data, ".", func(name string, e fs.DirEntry, err error) error { // the list only adds to a message
		if err != nil || name == faultfs.ContainerLayerDir {
			return fs.SkipDir
		}

		info, err := e.Info()
		hasData := err == nil && info.Mode().IsRegular() && info.Size() > 0
		if hasData && !strings.HasPrefix(name, faultfs.ProbeFilePrefix) {
			paths = append(paths, name)
		}
		return nil
	})
	return paths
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
