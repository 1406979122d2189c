// A durable process that uses the class `login` of docs/outside.md. outside.mjs compiles it after that page's code.
struct order {
    int status = 0;

    void pay(mesh::process &self)
    {
        self.fetch("charge", mesh::http::post("payments", "/charges"), &order::charged,
                   mesh::on_attempt(&order::authorize));
    }
    void authorize(mesh::process &self, mesh::http::attempt &next) const
    {
        next.header("authorization", self.get<login>("shop", "payments").call(&login::bearer));
    }
    void charged(const mesh::http::response &r)
    {
        status = r.status;
    }
    int outcome() const
    {
        return status;
    }
};
MESH_FIELDS(order, status);
MESH_METHODS(order, pay, authorize, charged, outcome);
MESH_ACTOR(order, "Order", mesh::durable);
