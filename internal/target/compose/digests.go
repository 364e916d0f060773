package compose

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/target/compose/image"
)

// Many archives record no digests, so an image that is pinned by digest needs an entry NAME@DIGEST=PATH in
// target.images.

// findPinnedImage returns the image that a reference with a digest refers to, and reports whether the match is unique.
// It first considers the images of the same repository, then the images without a name (which is how docker save writes
// a pinned image), and then all images.
func findPinnedImage(images []image.Image, ref string) (image.Image, bool) {
	for _, fits := range []func(image.Image) bool{
		func(i image.Image) bool { return isInSameRepository(i, ref) },
		func(i image.Image) bool { return len(i.Names) == 0 },
		func(image.Image) bool { return true },
	} {
		found := slices.DeleteFunc(slices.Clone(images), func(i image.Image) bool {
			return !fits(i) || i.Platform != image.Platform
		})
		if len(found) > 0 {
			return found[0], !slices.ContainsFunc(found, func(i image.Image) bool { return i.ID != found[0].ID })
		}
	}
	return image.Image{}, false
}

func isInSameRepository(i image.Image, ref string) bool {
	return slices.ContainsFunc(i.Names, func(name string) bool { return image.SameRepository(name, ref) })
}

// appendPinnedImage returns the images of the archive at path, plus a copy of the image that ref refers to, with ref as
// its name.
func (p *project) appendPinnedImage(images []image.Image, ref, path string) []image.Image {
	if _, _, err := image.Find(images, ref); err == nil {
		return images
	}
	i, ok := findPinnedImage(images, ref)
	switch {
	case !ok:
		p.addFieldError("images", "save that image in an archive of its own",
			"%s does not have exactly one image for %s that can be %s", path, image.Platform, ref)
	case len(i.Digests) > 0:
		p.addFieldError("images", "save the pinned image, or replace the service's image in an override file",
			"the image in %s has the digest %s, so it is not %s", path, i.Digests[0], ref)
	}
	i.Names = []string{ref}
	return append(images, i)
}

// guessPinnedImage guesses which image a service's digest reference refers to. It returns that image and an entry for
// target.images, or an empty entry if it cannot guess.
func (p *project) guessPinnedImage(all []image.Image, s *service) (image.Image, string) {
	i, ok := findPinnedImage(all, s.Image)
	if !ok || !strings.Contains(s.Image, "@") || len(i.Digests) > 0 ||
		(len(i.Names) > 0 && !isInSameRepository(i, s.Image)) {
		return image.Image{}, ""
	}
	alsoPinned := func(o *service) bool {
		other, _ := findPinnedImage(all, o.Image)
		return strings.Contains(o.Image, "@") && o.Image != s.Image && other.ID == i.ID
	}
	if slices.ContainsFunc(p.services, alsoPinned) {
		return image.Image{}, ""
	}
	return i, fmt.Sprintf("%s=%s", s.Image, p.portablePath(i.Source))
}
