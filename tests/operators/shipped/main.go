// An operator that keeps a ConfigMap and a Pod for each Widget. Without MENDED, it takes the
// ConfigMap for proof that the Pod exists too.
package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

const account = "/var/run/secrets/kubernetes.io/serviceaccount/"

type object = map[string]any

var client *http.Client

func read(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return string(data)
}

func call(method, path string, body any) *http.Response {
	data, _ := json.Marshal(body)
	host := os.Getenv("KUBERNETES_SERVICE_HOST") + ":" + os.Getenv("KUBERNETES_SERVICE_PORT")
	request, _ := http.NewRequest(method, "https://"+host+path, bytes.NewReader(data))
	request.Header.Set("Authorization", "Bearer "+read(account+"token"))
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	return response
}

func create(owner object, kind, plural string, obj object) bool {
	meta := owner["metadata"].(object)
	reference := object{"apiVersion": owner["apiVersion"], "kind": "Widget", "name": meta["name"], "uid": meta["uid"]}
	obj["apiVersion"], obj["kind"] = "v1", kind
	obj["metadata"] = object{"name": meta["name"], "ownerReferences": []any{reference}}
	response := call("POST", fmt.Sprintf("/api/v1/namespaces/%s/%s", meta["namespace"], plural), obj)
	defer response.Body.Close()
	if response.StatusCode != 201 && response.StatusCode != 409 {
		log.Fatal(response.Status)
	}
	return response.StatusCode == 201
}

func reconcile(widget object) {
	spec := widget["spec"].(object)
	sidecar := "none"
	if response, err := http.Get("http://localhost:8080/greeting"); err == nil {
		sidecar, _ = bufio.NewReader(response.Body).ReadString('\n')
	}
	data := object{
		"color":   spec["color"],
		"sidecar": sidecar,
		"init":    read("/shared/starts"),
		"process": fmt.Sprint(os.Getuid(), os.Args[1:], os.Getenv("FROM_IMAGE")),
	}
	if create(widget, "ConfigMap", "configmaps", object{"data": data}) || os.Getenv("MENDED") != "" {
		container := object{"name": "main", "image": spec["image"], "imagePullPolicy": "Never"}
		create(widget, "Pod", "pods", object{"spec": object{"containers": []any{container}, "terminationGracePeriodSeconds": 1}})
	}
}

func mutate(writer http.ResponseWriter, request *http.Request) {
	var review object
	json.NewDecoder(request.Body).Decode(&review)
	patch := []byte(`[{"op": "add", "path": "/spec/color", "value": "blue"}]`)
	uid := review["request"].(object)["uid"]
	review["response"] = object{"uid": uid, "allowed": true, "patchType": "JSONPatch", "patch": patch}
	json.NewEncoder(writer).Encode(review)
}

func main() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(account + "ca.crt")))
	client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	go func() {
		log.Fatal(http.ListenAndServeTLS(":9443", "/certs/tls.crt", "/certs/tls.key", http.HandlerFunc(mutate)))
	}()
	if os.Getenv("NEEDS_ISSUERS") != "" && call("GET", "/apis/other.example/v1/issuers", nil).StatusCode == 404 {
		log.Fatal(`no matches for kind "Issuer" in version "other.example/v1"`)
	}
	time.Sleep(15 * time.Second) // As if it waited for a Lease.
	for {
		events := json.NewDecoder(call("GET", "/apis/shop.example/v1/widgets?watch=1", nil).Body)
		for event := (object{}); events.Decode(&event) == nil; event = (object{}) {
			if event["type"] == "ADDED" {
				reconcile(event["object"].(object))
			}
		}
		time.Sleep(time.Second)
	}
}
