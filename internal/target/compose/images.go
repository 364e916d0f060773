package compose

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"brownout/internal/target/compose/image"
)

// DefaultArchive is the path of the image archive that error hints and generated scenarios use.
const DefaultArchive = "./images.tar"

// findImages sets each service's image. It reports all missing images in a single error, which includes the commands
// that supply them.
func (p *project) findImages(services []*service) {
	all := p.listImages()
	var missing []*service
	var first error
	for _, s := range services {
		img, exact, err := image.Find(all, s.Image)
		if err != nil && s.imageUnnamed { // Compose v1 joined the project and service names with an underscore.
			if old, _, e := image.Find(all, p.Name+"_"+s.Name); e == nil {
				img = old
				exact = true
				err = nil
			}
		}
		if guess, entry := p.guessPinnedImage(all, s); err != nil && p.isDraft && entry != "" {
			img = guess
			err = nil
			if !slices.Contains(p.spec.Images, entry) {
				p.spec.Images = append(p.spec.Images, entry)
				p.addNote("%s runs the image %s: the archive has no digest to verify.",
					s.Name, append(guess.Names, img.ID)[0])
			}
		}
		s.image = img
		if _, notFound := errors.AsType[*image.NotFoundError](err); notFound {
			missing = append(missing, s)
			if first == nil {
				first = err
			}
		} else if err != nil {
			p.addError(s.Name, "image", "", "service %s: %v", s.Name, err)
		} else if !exact && slices.Contains(img.Names, s.Image) {
			p.addWarning(s.Name, "image", "the image is matched by its name in target.images",
				"%s has no digest to verify", p.portablePath(img.Source))
		} else if !exact {
			p.addWarning(s.Name, "image", "the image is matched by its tag", "%s records no digests",
				p.portablePath(img.Source))
		}
	}
	if missing == nil || p.errors != nil {
		return
	}
	p.imageFetchCmds = p.imageFetchCommands(services, missing)
	if p.isDraft {
		return
	}
	key := "image"
	msg := first.Error()
	if missing[0].Build != nil {
		key = "build"
		msg = msg + ", and brownout does not build images"
	}
	var names []string
	for _, i := range all {
		names = append(names, i.Names...)
	}
	slices.Sort(names)
	if len(names) > 0 {
		names = slices.Compact(names)
		msg += " (found: " + strings.Join(names[:min(len(names), 8)], ", ") + ")"
	}
	for _, entry := range p.spec.Images {
		if _, path := SplitImageEntry(entry); p.isMissing(path) {
			msg += "; " + path + " does not exist"
		}
	}
	hint := "run: " + strings.Join(p.imageFetchCmds, " && ")
	if len(p.spec.Images) == 0 {
		hint += "; then write images: [" + DefaultArchive + "]"
	}
	if _, entry := p.guessPinnedImage(all, missing[0]); entry != "" {
		hint = fmt.Sprintf("the archive records no digests; if it has this image, add %q to target.images", entry)
	} else if strings.Contains(missing[0].Image, "@") {
		hint += fmt.Sprintf("; for an archive without digests, add %q to target.images", missing[0].Image+"=PATH")
	}
	p.addError(missing[0].Name, key, hint, "service %s: %s", missing[0].Name, msg)
}

// listImages returns the images of all archives. A missing archive is skipped without an error, because its images are
// reported as missing later.
func (p *project) listImages() (all []image.Image) {
	cache, err := image.DefaultCache()
	if err != nil {
		p.addFieldError("images", "", "%v", err)
	}
	for _, entry := range p.spec.Images {
		name, path := SplitImageEntry(entry)
		if p.isMissing(path) {
			continue
		}
		images, err := cache.List(resolvePath(p.dir, path))
		if err != nil {
			p.addFieldError("images", "", "%s: %v", path, err)
		}
		if err == nil && strings.Contains(name, "@") {
			all = append(all, p.appendPinnedImage(images, name, path)...)
			continue
		}
		for _, i := range images {
			if name != "" {
				i.Names = []string{name}
			}
			all = append(all, i)
		}
	}
	return all
}

func (p *project) isMissing(path string) bool {
	_, err := os.Stat(resolvePath(p.dir, path))
	return errors.Is(err, os.ErrNotExist)
}

// SplitImageEntry splits an entry of target.images, which has the form PATH or NAME=PATH.
func SplitImageEntry(entry string) (name, path string) {
	if name, path, ok := strings.Cut(entry, "="); ok && !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "/") {
		return name, path
	}
	return "", entry
}

// imageFetchCommands returns the shell commands that pull or build the missing images and save them to an archive.
// Paths in the commands are relative to the working directory.
func (p *project) imageFetchCommands(services, missing []*service) (commands []string) {
	var build, names []string
	for _, s := range missing {
		pull := fmt.Sprintf("docker pull --platform %s %s", image.Platform, shellQuote(s.Image))
		if s.Build != nil {
			build = append(build, s.Name)
		} else if !slices.Contains(commands, pull) {
			commands = append(commands, pull)
		}
	}
	if build != nil {
		command := "docker compose -p " + p.Name
		for _, f := range p.files {
			command += " -f " + shellQuote(f.name)
		}
		commands = append(commands, command+" build "+strings.Join(build, " "))
	}
	archive := DefaultArchive
	for _, entry := range slices.Backward(p.spec.Images) {
		_, path := SplitImageEntry(entry)
		if st, err := os.Stat(resolvePath(p.dir, path)); err != nil {
			archive = path
			break
		} else if !st.IsDir() {
			archive = path
		}
	}
	// docker save replaces the archive, so also list the images that the archive already holds.
	for _, s := range services {
		keep := slices.Contains(missing, s) || s.image.Source == resolvePath(p.dir, archive)
		if keep && !slices.Contains(names, shellQuote(s.Image)) {
			names = append(names, shellQuote(s.Image))
		}
	}
	return append(commands, "docker save -o "+shellQuote(resolvePath(p.displayDir, archive))+" "+
		strings.Join(names, " "))
}

// shellQuote quotes a word for the shell, if necessary.
func shellQuote(word string) string {
	if strings.ContainsAny(word, " \t\n'\"\\$`&|;<>()*?[]{}!#~") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}
