package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// All of the engine's files consist of frames. A frame is a checksum, the length of the payload, and the payload. The
// checksum covers the length too, so a run of zeros is not a valid frame.
const frameHeaderSize = 8

var (
	errPartialFrame = errors.New("partial frame")
	errBadChecksum  = errors.New("wrong checksum")
)

func encodeFrame(payload []byte) []byte {
	frame := binary.BigEndian.AppendUint32(make([]byte, 4), uint32(len(payload)))
	frame = append(frame, payload...)
	binary.BigEndian.PutUint32(frame, crc32.ChecksumIEEE(frame[4:]))
	return frame
}

// decodeFrame returns the payload of the first frame in data. It also returns the payload with errBadChecksum.
func decodeFrame(data []byte) ([]byte, error) {
	if len(data) < frameHeaderSize {
		return nil, errPartialFrame
	}
	end := frameHeaderSize + int64(binary.BigEndian.Uint32(data[4:]))
	if end > int64(len(data)) {
		return nil, errPartialFrame
	}
	if binary.BigEndian.Uint32(data) != crc32.ChecksumIEEE(data[4:end]) {
		return data[frameHeaderSize:end], errBadChecksum
	}
	return data[frameHeaderSize:end], nil
}

// encodeDocument returns the contents of a table or a manifest: one frame that holds JSON.
func encodeDocument(document any) []byte {
	payload, _ := json.Marshal(document) // cannot fail for strings and integers
	return encodeFrame(payload)
}

// readDocument decodes a table or a manifest. It adds to the entries that a map already has.
func readDocument(path string, document any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	payload, err := decodeFrame(data)
	if err != nil {
		return fmt.Errorf("%s is corrupt: %w", path, err)
	}
	return json.Unmarshal(payload, document)
}

// writeFile creates or truncates a file, writes it and syncs its contents.
func writeFile(path string, data []byte) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(writeAndSync(file, data), file.Close())
}

func writeFileWithoutSync(path string, data []byte) error { return os.WriteFile(path, data, 0o644) }

// overwriteFile writes over the beginning of an existing file with one call, and syncs it.
func overwriteFile(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(writeAndSync(file, data), file.Close())
}

// replaceFile replaces a file atomically and durably, through a temporary file in the same directory.
func replaceFile(path string, data []byte) error {
	if err := writeFile(path+".tmp", data); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func writeAndSync(file *os.File, data []byte) error {
	if _, err := file.Write(data); err != nil {
		return err
	}
	return file.Sync()
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
