
# The public port, for browsers. List the origins that serve your page.
public: 0.0.0.0:4000
public-modules: ["@NAME@:@MODULE@"]
public-origins: ["http://localhost:3000"]
jwt-key-file: /var/lib/mesh/jwt-key
