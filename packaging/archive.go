package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// writeArchive writes the files into the usual archive of the platform, below the folder name. It
// has no entries for folders, so that unpacking it into /usr/local changes none that exist.
func (b *builder) writeArchive(name string, p platform, files tree) error {
	write, suffix := b.writeTar, ".tar.gz"
	if p.os() == "windows" {
		write, suffix = b.writeZip, ".zip"
	}
	var archive bytes.Buffer
	if err := write(&archive, name+"/", files); err != nil {
		return fmt.Errorf("write %s%s: %w", name, suffix, err)
	}
	return os.WriteFile(filepath.Join(b.out, name+suffix), archive.Bytes(), 0o666)
}

func (b *builder) writeTar(to io.Writer, top string, files tree) error {
	compressed := gzip.NewWriter(to)
	w := tar.NewWriter(compressed)
	for _, name := range files.names() {
		data := files[name]
		header := tar.Header{Name: top + name, Size: int64(len(data)), Mode: int64(modeOf(name)), ModTime: b.date}
		if err := w.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(w.Close(), compressed.Close())
}

func (b *builder) writeZip(to io.Writer, top string, files tree) error {
	w := zip.NewWriter(to)
	for _, name := range files.names() {
		header := zip.FileHeader{Name: top + name, Method: zip.Deflate, Modified: b.date}
		header.SetMode(modeOf(name))
		file, err := w.CreateHeader(&header)
		if err != nil {
			return err
		}
		if _, err := file.Write(files[name]); err != nil {
			return err
		}
	}
	return w.Close()
}
