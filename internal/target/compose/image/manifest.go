package image

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Limits on the manifests of one archive.
const (
	maxTotalDocumentBytes = 64 << 20 // maximum total size of the manifests and configurations that are read
	maxManifests          = 2000
	maxLayers             = 256
)

// Annotations that name an image in an OCI index.
const (
	fullNameAnnotation = "io.containerd.image.name"
	refNameAnnotation  = "org.opencontainers.image.ref.name" // holds either a full name or only a tag
)

// An imageLister collects the images of one archive.
type imageLister struct {
	*archive
	defaultRepository string // the archive's file name without extensions, used as the repository of images that have none
	images            []Image
	manifestCount     int
	documentBytes     int
}

// listImages returns the images of an OCI layout or a docker save archive. Since Docker 25, an archive has both
// formats.
func listImages(a *archive, base string) ([]Image, error) {
	l := &imageLister{archive: a, defaultRepository: base}
	var index v1.IndexManifest
	_, indexErr := l.decode("index.json", &index)
	if indexErr != nil && !errors.Is(indexErr, fs.ErrNotExist) {
		return nil, indexErr
	}
	for _, d := range index.Manifests {
		if err := l.addFromDescriptor(d, l.tagsOf(d), nil); err != nil {
			return nil, err
		}
	}
	var saved []struct {
		Config           string
		RepoTags, Layers []string
	}
	_, err := l.decode("manifest.json", &saved)
	if errors.Is(err, fs.ErrNotExist) && indexErr != nil {
		return nil, errors.New("neither manifest.json nor index.json found; create the archive with docker save, " +
			"not docker export")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, m := range saved {
		if err := l.addImage(m.Config, "", m.Layers, m.RepoTags, nil); err != nil {
			return nil, err
		}
	}
	return l.images, nil
}

// tagsOf returns the tags of an entry of index.json.
func (l *imageLister) tagsOf(d v1.Descriptor) []string {
	ref := d.Annotations[refNameAnnotation]
	switch {
	case d.Annotations[fullNameAnnotation] != "":
		return []string{d.Annotations[fullNameAnnotation]}
	case ref == "":
		return []string{l.defaultRepository}
	case strings.ContainsAny(ref, ":/"):
		return []string{ref}
	}
	return []string{l.defaultRepository + ":" + ref, ref}
}

// addFromDescriptor adds the images below a descriptor. A missing blob is not an error, because an archive holds only
// the platforms that were pulled.
func (l *imageLister) addFromDescriptor(d v1.Descriptor, names, digests []string) error {
	l.manifestCount++
	if l.manifestCount > maxManifests {
		return fmt.Errorf("more than %d manifests", maxManifests)
	}
	if d.Platform != nil && d.Platform.OS == "unknown" { // Skip attestations, which have the platform "unknown".
		return nil
	}
	var doc struct {
		Manifests, Layers []v1.Descriptor
		Config            v1.Descriptor
	}
	digest, err := l.decode(blobPath(d), &doc)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = verifyDigest(blobPath(d), digest, d.Digest.String())
	}
	if err != nil {
		return err
	}
	digests = append(slices.Clip(digests), digest)
	for _, child := range doc.Manifests {
		if err := l.addFromDescriptor(child, names, digests); err != nil {
			return err
		}
	}
	if kind := doc.Config.MediaType; doc.Config.Digest.Hex == "" || (kind != "" && !kind.IsConfig()) {
		return nil // The document is an index, a signature or another artifact, and not an image.
	}
	var layers []string
	for _, layer := range doc.Layers {
		layers = append(layers, blobPath(layer))
	}
	err = l.addImage(blobPath(doc.Config), doc.Config.Digest.String(), layers, names, digests)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// addImage records an image. want is the expected digest of its configuration, or "" if that is unknown.
func (l *imageLister) addImage(config, want string, layers, names, digests []string) error {
	var file struct { // Do not use v1.ConfigFile, because some builders write dates that it rejects.
		OS, Architecture string
		Config           v1.Config
		RootFS           v1.RootFS
	}
	var extra struct { // extra holds the field that v1.Config lacks.
		Config struct {
			Healthcheck struct{ StartInterval time.Duration }
		}
	}
	id, err := l.decode(config, &file)
	if err == nil {
		_, err = l.decode(config, &extra)
	}
	if err == nil && want != "" {
		err = verifyDigest(config, id, want)
	}
	if err != nil {
		return err
	}
	if len(layers) != len(file.RootFS.DiffIDs) || len(layers) > maxLayers {
		return fmt.Errorf("%s lists %d layers and its manifest %d; want equal numbers, at most %d",
			config, len(file.RootFS.DiffIDs), len(layers), maxLayers)
	}
	if i := slices.IndexFunc(l.images, func(i Image) bool { return i.ID == id }); i >= 0 {
		l.images[i].Names = slices.Concat(l.images[i].Names, names)
		l.images[i].Digests = slices.Concat(l.images[i].Digests, digests)
		return nil
	}
	img := Image{
		ID: id, Names: names, Digests: digests, Platform: file.OS + "/" + file.Architecture, Config: file.Config,
		HealthStartInterval: extra.Config.Healthcheck.StartInterval,
	}
	for i, name := range layers {
		img.Layers = append(img.Layers, Layer{File: name, DiffID: file.RootFS.DiffIDs[i].String()})
	}
	l.images = append(l.images, img)
	return nil
}

// decode parses a JSON document and returns its digest.
func (l *imageLister) decode(name string, into any) (digest string, err error) {
	b, err := l.readDocumentFile(name)
	if err != nil {
		return "", err
	}
	l.documentBytes += len(b)
	if l.documentBytes > maxTotalDocumentBytes {
		return "", fmt.Errorf("manifests of more than %d bytes", maxTotalDocumentBytes)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256(b)), nil
}

func blobPath(d v1.Descriptor) string { return path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex) }

func verifyDigest(name, got, want string) error {
	if got != want {
		return fmt.Errorf("%s has digest %s, want %s; the archive is damaged, save it again", name, got, want)
	}
	return nil
}
