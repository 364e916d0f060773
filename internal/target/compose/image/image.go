// Package image reads container images from "docker save" archives and OCI layouts, and unpacks them into a cache.
// Archives are untrusted: no write leaves an image's root, digests are verified, and sizes are bounded.
package image

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// An Image is one image of an archive or layout, for one platform.
type Image struct {
	ID       string    // digest of the image's configuration, which covers the content of its layers
	Names    []string  // the image's tags, as written in the archive
	Digests  []string  // digests of the manifests and indexes that refer to the image; old archives have none
	Platform string    // such as linux/amd64
	Config   v1.Config // entrypoint, environment, volumes, ...
	Layers   []Layer   // the layers, starting with the base layer
	Source   string    `json:"-"` // path of the archive or layout

	HealthStartInterval time.Duration // start interval of Config.Healthcheck, whose type lacks that field
}

// A Layer is a tar file of changes, possibly compressed.
type Layer struct {
	File   string // path within the archive
	DiffID string // digest of the uncompressed tar file
}

// Platform is the only platform whose images run on this host.
const Platform = "linux/" + runtime.GOARCH

// A NotFoundError reports that none of the archives contains a requested image.
type NotFoundError struct {
	Ref       string
	Platforms []string // other platforms for which the image exists
}

func (e *NotFoundError) Error() string {
	if len(e.Platforms) > 0 {
		return fmt.Sprintf("image %s is for %s, not %s", e.Ref, strings.Join(e.Platforms, ", "), Platform)
	}
	return fmt.Sprintf("image %s is in none of target.images", e.Ref)
}

// Find returns the first image that ref names, following Docker's rules: for example, postgres means
// library/postgres:latest. If ref has a digest that no image records, Find falls back to images without recorded
// digests and matches them by name or tag. exact is false in that case.
func Find(images []Image, ref string) (img Image, exact bool, err error) {
	tag, digest, _ := strings.Cut(ref, "@")
	if _, err := name.ParseReference(ref); err != nil {
		return Image{}, false, fmt.Errorf("%q is not an image name", ref)
	}
	tagged := func(tag string) func(Image) bool {
		return func(i Image) bool {
			return slices.ContainsFunc(i.Names, func(n string) bool { return canonicalTag(n) == canonicalTag(tag) })
		}
	}
	rules := []func(Image) bool{
		tagged(tag),
		func(i Image) bool { return i.ID == ref },
		tagged("localhost/" + tag), // podman and buildah name their builds with this prefix.
	}
	if digest != "" {
		rules = []func(Image) bool{
			func(i Image) bool { return slices.Contains(i.Digests, digest) },
			func(i Image) bool { return slices.Contains(i.Names, ref) && len(i.Digests) == 0 },
			func(i Image) bool { return tagged(tag)(i) && len(i.Digests) == 0 },
		}
	}
	missing := &NotFoundError{Ref: ref}
	for n, matches := range rules {
		for _, i := range images {
			if !matches(i) {
				continue
			}
			if i.Platform == Platform {
				return i, digest == "" || n == 0, nil
			}
			if !slices.Contains(missing.Platforms, i.Platform) {
				missing.Platforms = append(missing.Platforms, i.Platform)
			}
		}
	}
	return Image{}, false, missing
}

// SameRepository reports whether two image names differ at most in their tags and digests.
func SameRepository(a, b string) bool {
	x, errX := name.ParseReference(a)
	y, errY := name.ParseReference(b)
	return errX == nil && errY == nil && x.Context().Name() == y.Context().Name()
}

// canonicalTag returns a tag with its registry, namespace and version filled in. It returns an invalid tag unchanged.
func canonicalTag(tag string) string {
	t, err := name.NewTag(tag)
	if err != nil {
		return tag
	}
	return t.Name()
}
