registry.k8s.io:
  mirrors: [https://mirror.example.com]
