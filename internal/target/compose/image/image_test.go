package image

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"brownout/internal/dev/needs"
	"brownout/internal/target/compose/image/imagetest"
)

// buildLayer builds a layer from entries such as "dir/", "file=text", "link->target", "hard=>target" and "device!".
func buildLayer(lines ...string) []byte {
	var entries []imagetest.Entry
	for _, line := range lines {
		name, content, _ := strings.Cut(line, "=")
		e := imagetest.File(name, []byte(content))
		if from, to, ok := strings.Cut(line, "->"); ok {
			e = imagetest.Entry{Header: tar.Header{Name: from, Linkname: to, Typeflag: tar.TypeSymlink}}
		} else if from, to, ok := strings.Cut(line, "=>"); ok {
			e = imagetest.Entry{Header: tar.Header{Name: from, Linkname: to, Typeflag: tar.TypeLink}}
		} else if strings.HasSuffix(name, "/") {
			e.Typeflag, e.Content = tar.TypeDir, nil
		} else if name, ok := strings.CutSuffix(name, "!"); ok {
			e.Name, e.Typeflag, e.Content = name, tar.TypeChar, nil
		}
		entries = append(entries, e)
	}
	return imagetest.Tar(entries...)
}

// listTree lists a directory in the notation of buildLayer.
func listTree(t *testing.T, dir string) string {
	var all []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if to, e := os.Readlink(filepath.Join(dir, name)); e == nil {
			all = append(all, name+"->"+to)
		} else if b, e := os.ReadFile(filepath.Join(dir, name)); e == nil {
			all = append(all, name+"="+string(b))
		} else if name != "." {
			all = append(all, name+"/")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, " ")
}

func writeTestFile(t *testing.T, name string, content []byte) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return name
}

func gzipped(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(b)
	w.Close()
	return out.Bytes()
}

func zstdCompressed(b []byte) []byte {
	w, _ := zstd.NewWriter(nil)
	return w.EncodeAll(b, nil)
}

// applyLayers extracts layers into parent/root, and fails the test if anything else in parent changes.
func applyLayers(t *testing.T, layers ...[]byte) (dir string, err error) {
	parent := t.TempDir()
	writeTestFile(t, filepath.Join(parent, "outside/secret"), []byte("s"))
	dir = filepath.Join(parent, "root")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	x := newExtractor(root, 1<<20, 1000)
	for _, l := range layers {
		if _, err = x.applyLayer(bytes.NewReader(l)); err != nil {
			break
		}
	}
	st, _ := os.Stat(filepath.Join(parent, "outside/secret"))
	entries, _ := os.ReadDir(parent)
	if got := listTree(t, filepath.Join(parent, "outside")); got != "secret=s" || len(entries) != 2 ||
		st.Sys().(*syscall.Stat_t).Nlink != 1 {
		t.Fatalf("the layers reached outside of their root: %s, %v", got, entries)
	}
	return dir, err
}

var layerCases = []struct{ layers, want string }{
	{"a/ a/f=1 b=2 | a/f=3 .wh.b=", "a/ a/f=3"},
	{"a/old=1 a/d/old=1 | a/d/new=2 a/.wh..wh..opq= a/later=3", "a/ a/d/ a/d/new=2 a/later=3"},
	{"a/f=1 | a=2 | .wh.absent= a/.wh.x=", "a=2"},
	{"a=1 | a/ a/f=2", "a/ a/f=2"},
	{"a=1 b=>a | a=2", "a=2 b=1"},
	{"null! copy=>null f=1", "f=1"},
	{"run/ var/run->/run | var/run/pid=1", "run/ run/pid=1 var/ var/run->/run"},
	{"/abs=1 ./dot=2", "abs=1 dot=2"},
	{"l->../outside l/secret=x", "l->../outside outside/ outside/secret=x"},
	{"l->../outside | l/.wh.secret= l/.wh..wh..opq=", "l->../outside"},
	{"l->../outside/secret l=x", "l=x"},
	{"../outside/secret=x", "leaves the image's root"},
	{"h=>../outside/secret", "leaves the image's root"},
	{"l->../outside h=>l/secret", "no such file"},
	{".wh...=", "invalid whiteout"},
	{"a->b b->a a/f=1", "too many levels"},
	{".->/", "the root is not a directory"},
	{strings.Repeat("d/", 200) + "f=1", "too long"},
}

func buildLayers(text string) (layers [][]byte) {
	for part := range strings.SplitSeq(text, "|") {
		layers = append(layers, buildLayer(strings.Fields(part)...))
	}
	return layers
}

// Layers must be applied in order, and no entry may be written outside the image's root.
func TestExtractorAppliesImageLayersSafely(t *testing.T) {
	for _, c := range layerCases {
		dir, err := applyLayers(t, buildLayers(c.layers)...)
		if (err != nil && !strings.Contains(err.Error(), c.want)) || (err == nil && listTree(t, dir) != c.want) {
			t.Errorf("%.60s: got %q, %v; want %s", c.layers, listTree(t, dir), err, c.want)
		}
	}
	bomb := gzipped(buildLayer("zeros=" + strings.Repeat("\x00", 2<<20)))
	if dir, err := applyLayers(t, bomb); err == nil || !strings.Contains(err.Error(), LimitEnv) ||
		listTree(t, dir) != "" {
		t.Errorf("a file above the limit: %v", err)
	}
}

func FuzzLayers(f *testing.F) {
	for _, c := range layerCases {
		f.Add(c.layers)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var layers [][]byte
		func() {
			defer func() { _ = recover() }() // buildLayers panics on a name that tar cannot encode.
			layers = buildLayers(text)
		}()
		_, _ = applyLayers(t, layers...) // applyLayers checks that nothing outside the root changes.
	})
}

// The extractor must add its offset to user and group IDs, and clear the setuid and setgid bits.
func TestExtractorSetsFileOwnersAndModes(t *testing.T) {
	needs.Host(t, needs.Root)
	dir, err := applyLayers(t, imagetest.Tar(
		imagetest.Entry{Header: tar.Header{Name: "su", Typeflag: tar.TypeReg, Mode: 0o6755}},
		imagetest.Entry{Header: tar.Header{Name: "tmp", Typeflag: tar.TypeDir, Mode: 0o1777, Uid: 999, Gid: 70000}},
	))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"su": "-rwxr-xr-x 1000 1000", "tmp": "dtrwxrwxrwx 1999 66534"} {
		st, _ := os.Stat(filepath.Join(dir, name))
		sys := st.Sys().(*syscall.Stat_t)
		if got := fmt.Sprint(st.Mode(), sys.Uid, sys.Gid); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

// dockerHub is the default registry, as archives and compose files spell it.
var dockerHub = strings.TrimPrefix(name.DefaultRegistry, "index.")

var sampleImage = imagetest.Image{Name: "db:1", Layers: buildLayers("a=1 b=2 | .wh.a=")}

// ociLayout returns the files of an OCI layout. The layout holds sampleImage for two platforms, and a third manifest
// whose blobs are missing.
func ociLayout(annotations map[string]string) (files []imagetest.Entry) {
	add := func(kind types.MediaType, b []byte) v1.Descriptor {
		files = append(files, imagetest.File("blobs/sha256/"+imagetest.Digest(b).Hex, b))
		return v1.Descriptor{MediaType: kind, Digest: imagetest.Digest(b), Size: int64(len(b))}
	}
	layers := []v1.Descriptor{
		add(types.OCILayer, gzipped(sampleImage.Layers[0])), add(types.OCILayerZStd,
			zstdCompressed(sampleImage.Layers[1])),
	}
	index := v1.IndexManifest{Manifests: []v1.Descriptor{{Digest: imagetest.Digest(nil)}}}
	for _, arch := range []string{"s390x", runtime.GOARCH} {
		m := v1.Manifest{Config: add(types.OCIConfigJSON, sampleImage.ConfigFile(arch)), Layers: layers}
		index.Manifests = append(index.Manifests, add(types.OCIManifestSchema1, imagetest.JSON(m)))
	}
	top := add(types.OCIImageIndex, imagetest.JSON(index))
	top.Annotations = annotations
	index.Manifests = []v1.Descriptor{top}
	return append(files, imagetest.File("index.json", imagetest.JSON(index)))
}

func TestCacheUnpacksEachArchiveFormat(t *testing.T) {
	dir := t.TempDir()
	saved := imagetest.Save(imagetest.Image{Name: "other:1", Layers: buildLayers("c=3")}, sampleImage)
	writeTestFile(t, dir+"/saved.tar", saved)
	writeTestFile(t, dir+"/saved.tar.gz", gzipped(saved))
	writeTestFile(t, dir+"/oci.tar.zst",
		zstdCompressed(imagetest.Tar(ociLayout(map[string]string{fullNameAnnotation: dockerHub + "/db:1"})...)))
	for _, f := range ociLayout(map[string]string{refNameAnnotation: "1"}) {
		writeTestFile(t, filepath.Join(dir, "db", f.Name), f.Content)
	}
	for _, name := range []string{"saved.tar", "saved.tar.gz", "oci.tar.zst", "db"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cache, source := Cache{Dir: t.TempDir(), Limit: 1 << 20}, filepath.Join(dir, name)
			all, err := cache.List(source)
			if err != nil {
				t.Fatal(err)
			}
			img, _, err := Find(all, "db:1")
			if err != nil {
				t.Fatal(err)
			}
			root, err := cache.Unpack(source, img.ID, 0)
			if err != nil || listTree(t, root) != "b=2" {
				t.Fatalf("unpacked to %q: %v", root, err)
			}
		})
	}
}

func TestImageIsFoundByTagOrDigestAsInDocker(t *testing.T) {
	digest := imagetest.Digest(nil).String()
	all := []Image{
		{ID: "pg", Names: []string{dockerHub + "/library/postgres:15"}, Digests: []string{digest}, Platform: Platform},
		{ID: "redis", Names: []string{"redis:latest"}, Platform: Platform},
		{ID: "mine", Names: []string{"localhost/mine:latest"}, Platform: Platform},
		{ID: "arm", Names: []string{"registry.example/a/b:1"}, Platform: "linux/other"},
	}
	for ref, want := range map[string]string{
		"postgres:15": "pg true", "library/postgres:15": "pg true", "postgres@" + digest: "pg true",
		"redis": "redis true", dockerHub + "/redis:latest": "redis true", "mine": "mine true",
		"redis:latest@" + imagetest.Digest([]byte("x")).String(): "redis false",
		"postgres:15@" + imagetest.Digest([]byte("x")).String():  "in none",
		"postgres": "in none", "registry.example/postgres:15": "in none",
		"registry.example/a/b:1": "is for linux/other",
		"No Name":                "not an image name",
	} {
		img, exact, err := Find(all, ref)
		if got := fmt.Sprint(img.ID, " ", exact, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", ref, got, want)
		}
	}
}

// The cache must reject a layer with a wrong digest, remove partly unpacked images, and reuse images that it has
// already unpacked.
func TestImageCacheRejectsDamagedLayersAndReusesUnpackedImages(t *testing.T) {
	cache := Cache{Dir: t.TempDir(), Limit: 1 << 20}
	saved := imagetest.Save(sampleImage)
	id := imagetest.Digest(sampleImage.ConfigFile(runtime.GOARCH)).String()
	damaged := writeTestFile(t, t.TempDir()+"/i.tar", bytes.Replace(saved, []byte("\x002\x00\x00"), []byte("\x003\x00\x00"), 1))
	if _, err := cache.Unpack(damaged, id, 0); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Fatalf("a layer with other content than its digest: %v", err)
	}
	killed := filepath.Join(cache.Dir, imagetest.Digest(nil).Hex+"-0-0"+partialSuffix)
	writeTestFile(t, killed+"/rootfs/half", nil)
	if removed, err := cache.Clean(); err != nil || len(removed) != 1 || removed[0] != killed {
		t.Errorf("Clean removed %v: %v", removed, err)
	}
	source := writeTestFile(t, t.TempDir()+"/i.tar", saved)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if root, err := cache.Unpack(source, id, 0); err != nil || listTree(t, root) != "b=2" {
				t.Errorf("concurrent unpacking: %v", err)
			}
		})
	}
	all.Wait()
	if _, err := cache.Unpack("absent.tar", id, 0); err != nil {
		t.Errorf("a cached image needs its archive: %v", err)
	}
	writeTestFile(t, cache.listingPath(source), []byte(`[{"ID":"cached"}]`))
	if images, _ := cache.List(source); len(images) != 1 || images[0].ID != "cached" {
		t.Errorf("an unchanged archive was read again: %v", images)
	}
	writeTestFile(t, source, imagetest.Save(sampleImage, imagetest.Image{Name: "other"}))
	if images, _ := cache.List(source); len(images) != 2 {
		t.Errorf("a changed archive has the images %v", images)
	}
}

// FuzzList checks that every listed image has an ID that is safe as a file name.
func FuzzList(f *testing.F) {
	f.Add(imagetest.Save(sampleImage))
	f.Add(gzipped(imagetest.Tar(ociLayout(nil)...)))
	f.Fuzz(func(t *testing.T, b []byte) {
		images, _ := Cache{Limit: 1 << 20}.List(writeTestFile(t, t.TempDir()+"/i.tar", b))
		for _, i := range images {
			if _, err := v1.NewHash(i.ID); err != nil || len(i.Layers) > maxLayers {
				t.Errorf("image %q with %d layers", i.ID, len(i.Layers))
			}
		}
	})
}
