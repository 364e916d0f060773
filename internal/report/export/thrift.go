package export

import (
	"encoding/binary"
	"fmt"
)

// A thriftStruct is a Thrift struct, indexed by field number up to 15. Nil fields are absent.
type thriftStruct []any

// Type codes of Thrift's compact protocol.
const thriftI32, thriftI64, thriftBinary, thriftList, thriftStructure = 5, 6, 8, 9, 12

// appendTo appends s in the compact protocol.
func (s thriftStruct) appendTo(b []byte) []byte {
	last := 0
	for number, v := range s {
		if v != nil {
			code, value := encodeThriftValue(v)
			b = append(append(b, byte(number-last)<<4|code), value...)
			last = number
		}
	}
	return append(b, 0)
}

// encodeThriftValue returns the type code and the encoding of v.
func encodeThriftValue(v any) (code byte, b []byte) {
	switch v := v.(type) {
	case int32:
		return thriftI32, binary.AppendVarint(nil, int64(v))
	case int64:
		return thriftI64, binary.AppendVarint(nil, v)
	case string:
		return thriftBinary, append(binary.AppendUvarint(nil, uint64(len(v))), v...)
	case thriftStruct:
		return thriftStructure, v.appendTo(nil)
	case []int32:
		return thriftList, encodeThriftList(v)
	case []string:
		return thriftList, encodeThriftList(v)
	case []thriftStruct:
		return thriftList, encodeThriftList(v)
	}
	panic(fmt.Sprintf("export: no Thrift type for %T", v))
}

func encodeThriftList[T any](list []T) []byte {
	var zero T
	code, _ := encodeThriftValue(zero)
	b := []byte{byte(min(len(list), 15))<<4 | code}
	if len(list) >= 15 {
		b = binary.AppendUvarint(b, uint64(len(list)))
	}
	for _, v := range list {
		_, value := encodeThriftValue(v)
		b = append(b, value...)
	}
	return b
}
