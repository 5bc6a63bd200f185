package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// The catalogs that hold file numbers (PostgreSQL source, pg_class.h and relmapper.c).
const (
	classOID         = 1259 // pg_class
	classIndexOID    = 3455 // pg_class_tblspc_relfilenode_index
	filenodeMap      = "pg_filenode.map"
	filenodeMapMagic = 0x592717
)

// scanClassCatalog visits at least the file numbers that a database had at its last checkpoint. It
// decodes no rows, but visits each aligned word, so neither visibility nor a changed row format can
// hide a number. The index has them all again, in case a page of the table is torn.
func scanClassCatalog(folders []string, visit func(uint32)) error {
	homes := slices.DeleteFunc(slices.Clone(folders), func(folder string) bool {
		return !disk.MayExist(filepath.Join(folder, filenodeMap))
	})
	if len(homes) != 1 {
		return fmt.Errorf("%d of its folders have a %s", len(homes), filenodeMap)
	}
	mapped, err := readFilenodeMap(filepath.Join(homes[0], filenodeMap))
	if err != nil {
		return err
	}
	for _, number := range mapped {
		visit(number)
	}
	isPlaintext := false
	for _, oid := range []uint32{classOID, classIndexOID} {
		err := readRelation(filepath.Join(homes[0], fmt.Sprint(mapped[oid])), func(pages []byte) {
			isPlaintext = isPlaintext || bytes.Contains(pages, []byte("pg_class\x00"))
			for ; len(pages) >= 4; pages = pages[4:] {
				visit(binary.NativeEndian.Uint32(pages))
			}
		})
		if err != nil {
			return err
		}
	}
	if !isPlaintext {
		return errors.New("it is encrypted or damaged")
	}
	return nil
}

// readFilenodeMap returns the file numbers that are not in pg_class, by OID.
func readFilenodeMap(path string) (map[uint32]uint32, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	word := func(i uint32) uint32 { return binary.NativeEndian.Uint32(raw[4*i:]) }
	if len(raw) < 8 || word(0) != filenodeMapMagic || word(1) >= uint32(len(raw)/8) {
		return nil, fmt.Errorf("%s is damaged, or has an unknown format", path)
	}
	mapped := map[uint32]uint32{}
	for i := range word(1) {
		mapped[word(2+2*i)] = word(3 + 2*i)
	}
	return mapped, nil
}

// readRelation passes on all segments of a relation, several pages at a time.
func readRelation(path string, use func(pages []byte)) error {
	err := readSegment(path, use)
	for segment := 1; err == nil; segment++ {
		if err = readSegment(fmt.Sprint(path, ".", segment), use); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return err
}

func readSegment(path string, use func(pages []byte)) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	for buffer := make([]byte, 1<<18); err == nil; {
		var n int
		n, err = io.ReadFull(f, buffer)
		use(buffer[:n])
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}
