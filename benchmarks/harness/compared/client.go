// Reads operations as JSON from stdin, makes them on the cluster of the kubeconfig that is its
// argument, and prints the seconds of each as JSON. See operations.py.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

type operation struct {
	Verb     string
	Objects  []json.RawMessage
	Expected int
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// decode gives a built-in kind its Go type, so that the client sends it as protobuf.
func decode(scheme *runtime.Scheme, text []byte) client.Object {
	untyped := &unstructured.Unstructured{}
	check(untyped.UnmarshalJSON(text))
	if !scheme.Recognizes(untyped.GroupVersionKind()) {
		return untyped
	}
	typed := must(scheme.New(untyped.GroupVersionKind()))
	check(json.Unmarshal(text, typed))
	return typed.(client.Object)
}

// perform makes one request, and returns how many items it has listed or watched.
func perform(c client.WithWatch, op operation, object client.Object, text []byte) (items int) {
	ctx := context.Background()
	listed := []client.ListOption{client.InNamespace(object.GetNamespace()), client.HasLabels{"listed"}}
	var list corev1.ConfigMapList
	switch op.Verb {
	case "create":
		check(c.Create(ctx, object))
	case "get":
		check(c.Get(ctx, client.ObjectKeyFromObject(object), object))
	case "apply":
		check(c.Patch(ctx, object, client.RawPatch(types.ApplyPatchType, text), client.FieldOwner("bench")))
	case "list":
		check(c.List(ctx, &list, listed...))
		items = len(list.Items)
	case "watch":
		fromCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		watch := must(c.Watch(ctx, &list, append(listed, fromCache)...))
		defer watch.Stop()
		for range watch.ResultChan() {
			if items++; items == op.Expected {
				break
			}
		}
	}
	return items
}

func main() {
	var operations []operation
	check(json.NewDecoder(os.Stdin).Decode(&operations))
	config := must(clientcmd.BuildConfigFromFlags("", os.Args[1]))
	config.QPS = -1
	c := must(client.NewWithWatch(config, client.Options{}))
	var seconds []float64
	for _, op := range operations {
		var objects []client.Object
		for _, text := range op.Objects {
			objects = append(objects, decode(c.Scheme(), text))
			must(c.IsObjectNamespaced(objects[0])) // Discovery is not timed.
		}
		began := time.Now()
		for index, object := range objects {
			if items := perform(c, op, object, op.Objects[index]); items != op.Expected {
				panic(fmt.Sprintf("%s got %d items", op.Verb, items))
			}
		}
		seconds = append(seconds, time.Since(began).Seconds())
	}
	check(json.NewEncoder(os.Stdout).Encode(seconds))
}
