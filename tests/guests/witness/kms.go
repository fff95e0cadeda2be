package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
)

// keysFile lists the ids of the keys that the KMS has, the current one first.
const keysFile = "/root/kms-keys"

// serveKMS speaks gRPC by hand: HTTP/2, five bytes before each message, and the status in a trailer.
func serveKMS(socket string) {
	os.MkdirAll(path.Dir(socket), 0o700)
	os.Remove(socket)
	server := http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		answer, ok := call(path.Base(r.URL.Path), decode(body[min(5, len(body)):]))
		w.Header().Set("Content-Type", "application/grpc")
		if !ok {
			w.Header().Set("Grpc-Status", "5")
			w.Header().Set("Grpc-Message", "there is no such key")
			return
		}
		w.Header().Set("Trailer", "Grpc-Status")
		w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(answer))), answer...))
		w.(http.Flusher).Flush()
		w.Header().Set("Grpc-Status", "0")
	})}
	server.Protocols.SetUnencryptedHTTP2(true)
	log.Fatal(server.Serve(must(net.Listen("unix", socket))))
}

func call(method string, fields map[uint64][]byte) ([]byte, bool) {
	keys := strings.Fields(string(must(os.ReadFile(keysFile))))
	switch method {
	case "Status":
		return encode([]byte("v2"), []byte("ok"), []byte(keys[0])), true
	case "Encrypt":
		return encode(key(keys[0]).Seal(nil, nil, fields[1], nil), []byte(keys[0])), true
	default:
		id := string(fields[3])
		plain, err := key(id).Open(nil, nil, fields[1], nil)
		return encode(plain), err == nil && slices.Contains(keys, id)
	}
}

// key is the same on all machines, and no secret.
func key(id string) cipher.AEAD {
	sum := sha256.Sum256([]byte(id))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(sum[:]))))
}

// encode writes a protocol buffer whose fields are strings or bytes, numbered from 1.
func encode(fields ...[]byte) (message []byte) {
	for index, field := range fields {
		message = binary.AppendUvarint(append(message, byte(index+1)<<3|2), uint64(len(field)))
		message = append(message, field...)
	}
	return message
}

func decode(message []byte) map[uint64][]byte {
	fields := map[uint64][]byte{}
	for len(message) > 0 {
		length, size := binary.Uvarint(message[1:])
		end := 1 + size + int(length)
		fields[uint64(message[0]>>3)], message = message[1+size:end], message[end:]
	}
	return fields
}
