package scenarios

import (
	"brownout/internal/escape/secret"
)

// flattenedHeader is the first line of a source that was rendered from a tree. The line numbers of such a source differ
// from those of the user's file.
const flattenedHeader = "# Flattened by brownout: extends, aliases, variables and overrides are resolved.\n"

// storedSource returns a self-contained file for the document's current state. original is the file as it was read.
// Each secret is replaced by a reference to a variable.
func (doc *document) storedSource(original []byte) []byte {
	secrets := doc.findSecrets()
	root, masked := storedTree(doc.root, "", secrets)
	switch {
	case doc.treeDiffers && (masked || doc.hadSecrets):
	case masked: // keep the user's layout if masking the text gives the same tree
		text := secret.Replace(doc.text, secrets.Find(secret.Field{Text: doc.text}, true), secretReference)
		if same := (&document{text: text}); same.parseText() == nil && same.root.Inline() == root.Inline() {
			return []byte(text)
		}
	case !doc.hasExternalInput && len(doc.overrides) == 0:
		return original
	case !doc.treeDiffers:
		return []byte(doc.text)
	}
	return []byte(flattenedHeader + root.Block(""))
}
