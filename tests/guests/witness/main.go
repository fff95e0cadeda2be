// The program that the scenarios of encryption run on their machines. It shares no code with the program that is tested.
//
//	witness fill N      creates N Secrets
//	witness read N      reads each of them, and compares it
//	witness load N      writes and reads until /root/load is gone
//	witness stored DIR  counts the values below a directory of etcd by their prefix
//	witness kms SOCKET  serves as a KMS v2 plugin
package main

import (
	"log"
	"os"
	"strconv"
)

func main() {
	switch verb, argument := os.Args[1], os.Args[2]; verb {
	case "fill":
		fill(must(strconv.Atoi(argument)))
	case "read":
		read(must(strconv.Atoi(argument)))
	case "load":
		load(must(strconv.Atoi(argument)))
	case "stored":
		stored(argument)
	case "kms":
		serveKMS(argument)
	default:
		log.Fatalf("there is no verb %s", verb)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
