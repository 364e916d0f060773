package faultfs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// powerLossesPerTest is the number of power losses that a test simulates.
const powerLossesPerTest = 200

// readTree returns the contents of every file below dir by relative path, with "" for a directory.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	if err := filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, p)
		if name == "." {
			name = ""
		}
		if name == TrashDir {
			return filepath.SkipDir
		}
		if e.IsDir() {
			out[name] = ""
			return nil
		}
		b, err := os.ReadFile(p)
		out[name] = string(b)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return out
}

func syncDir(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// Several goroutines append to files and sync them while the power fails. Each file must keep exactly the bytes that
// were synced. An fsync that was in progress may or may not have taken effect.
func TestLivePowerLossKeepsOnlySyncedBytesOfConcurrentWriters(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true})
	const writers, record = 4, 100
	lostAny := false
	for point := range powerLossesPerTest {
		rng := rand.New(rand.NewPCG(2, uint64(point)))
		var wg sync.WaitGroup
		var synced, syncing [writers]atomic.Int64
		for w := range writers {
			f := createFile(t, m.path(fmt.Sprintf("w%d.%d", w, point)))
			if err := f.Sync(); err != nil {
				t.Fatal(err)
			}
			every := 1 + rng.IntN(5)
			wg.Go(func() {
				defer f.Close()
				for i := int64(0); ; i++ {
					b := bytes.Repeat([]byte{byte(w + 1)}, record)
					binary.BigEndian.PutUint64(b, uint64(i))
					if _, err := f.WriteAt(b, i*record); err != nil {
						return
					}
					if (i+1)%int64(every) != 0 {
						continue
					}
					syncing[w].Store(i + 1)
					if unix.Fdatasync(int(f.Fd())) != nil {
						return
					}
					synced[w].Store(i + 1)
				}
			})
		}
		time.Sleep(time.Duration(rng.IntN(8_000_000)))
		l := m.losePower(-1)
		wg.Wait()
		lostAny = lostAny || l.Bytes > 0
		for w := range writers {
			name := fmt.Sprintf("w%d.%d", w, point)
			b, err := os.ReadFile(filepath.Join(m.backing, name))
			if err != nil {
				t.Fatal(err)
			}
			n, minSize, maxSize := int64(len(b)), record*synced[w].Load(), record*syncing[w].Load()
			if n != minSize && n != maxSize {
				t.Fatalf("point %d: %s has %d bytes; %d were synced, an fsync of %d was on", point, name, n,
					minSize, maxSize)
			}
			for i := range n / record {
				r := b[i*record : (i+1)*record]
				if binary.BigEndian.Uint64(r) != uint64(i) || r[record-1] != byte(w+1) {
					t.Fatalf("point %d: record %d of %s is %x", point, i, name, r)
				}
			}
		}
	}
	if !lostAny {
		t.Error("nothing was ever lost: the test has tested nothing")
	}
}

// A prefix of whole sectors of the last write survives, and so do all earlier writes.
func TestTornWriteKeepsWholeSectorsOfTheLastWrite(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true})
	a, b, c := bytes.Repeat([]byte("a"), 8192), bytes.Repeat([]byte("b"), 1000), bytes.Repeat([]byte("c"), 4096)
	f := createFile(t, m.path("f"))
	for _, err := range []error{
		errOnly(f.WriteAt(a, 0)), f.Sync(), errOnly(f.WriteAt(b, 100)), errOnly(f.WriteAt(c, 6144)),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	g := createFile(t, m.path("g")) // g is synced, so it has no write to tear
	if err := errors.Join(errOnly(g.WriteAt(c, 0)), g.Sync()); err != nil {
		t.Fatal(err)
	}
	l := m.losePower(0.6)
	want := bytes.Clone(a)
	copy(want[100:], b)
	want = append(want[:6144], c[:2048]...) // 6144 + 0.6·4096 = 8601.6, which lies in the sector that begins at 8192
	got, err := os.ReadFile(m.path("f"))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v: %d bytes, want %d; first difference at %d", err, len(got), len(want), firstDifference(got, want))
	}
	if got, err := os.ReadFile(m.path("g")); err != nil || !bytes.Equal(got, c) {
		t.Errorf("a synced file has %d bytes, %v", len(got), err)
	}
	if l.Torn != 1 {
		t.Errorf("loss = %+v", l)
	}
}

// A short record is torn if it crosses a sector boundary, wherever in the record that boundary lies.
func TestTornWriteLeavesAPartOfEachRecordThatCrossesASector(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true})
	const recordBytes = 280
	files := []struct {
		name             string
		synced, wantSize int64
	}{{"boundary-early", 500, 512}, {"boundary-late", 250, 512}, {"within-a-sector", 100, 100}}
	for _, file := range files {
		f := createFile(t, m.path(file.name))
		err := errors.Join(errOnly(f.Write(make([]byte, file.synced))), f.Sync(), errOnly(f.Write(make([]byte, recordBytes))))
		if err != nil {
			t.Fatal(err)
		}
	}
	if l := m.losePower(0.5); !slices.Equal(l.Partial, []string{"boundary-early", "boundary-late"}) {
		t.Errorf("partial writes in %q", l.Partial)
	}
	for _, file := range files {
		if got, err := os.ReadFile(m.path(file.name)); err != nil || int64(len(got)) != file.wantSize {
			t.Errorf("%s has %d bytes, want %d (%v)", file.name, len(got), file.wantSize, err)
		}
	}
}

func errOnly[T any](_ T, err error) error { return err }

func firstDifference(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

func TestPowerLossReportsTheAgeOfTheOldestChangeThatItDiscards(t *testing.T) {
	const wait = 20 * time.Millisecond
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true})
	f := createFile(t, m.path("f"))
	old := createFile(t, m.path("old"))
	if err := errors.Join(errOnly(f.WriteString("synced")), f.Sync(), old.Close(), os.Remove(m.path("old"))); err != nil {
		t.Fatal(err)
	}
	time.Sleep(wait)

	beforeWrite := time.Now()
	if _, err := f.WriteString("lost"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(wait)

	if age := m.losePower(-1).MaxAge; age < wait || age > time.Since(beforeWrite) {
		t.Errorf("the age is %v, want %v to %v", age, wait, time.Since(beforeWrite))
	}
}
