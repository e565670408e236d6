//! The route table. An operation cannot be registered without a description.

use std::collections::BTreeMap;
use std::rc::Rc;

use actix_web::dev::Payload;
use actix_web::http::Method;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{FromRequest, Handler, HttpRequest, HttpResponse, Responder, ResponseError, Route, web};
use flotilla_api::BASE_PATH;
use futures::future::LocalBoxFuture;

use super::{Answer, Input, Operation, Tag};
use crate::error::ApiError;
use crate::problems::Code;

/// A handler without its types, so that actix's services are compiled once and not for each of the operations.
type Answering = Rc<dyn Fn(HttpRequest, Payload) -> LocalBoxFuture<'static, HttpResponse>>;

/// All operations, in the order in which requests are matched against them.
pub(crate) struct Routes {
    /// Whether schemas are generated. They amount to megabytes of small allocations, which every server thread would otherwise hold.
    is_described: bool,
    prefix: &'static str,
    tag: Tag,
    resources: Vec<Resource>,
    operations: Vec<Operation>,
}

struct Resource {
    path: String,
    routes: Vec<(Method, Route)>,
}

impl Routes {
    /// A table without schemas, for [`Routes::register`].
    pub(crate) fn to_serve() -> Self {
        Self::new(false)
    }

    /// A table with schemas, for the OpenAPI document.
    pub(super) fn to_describe() -> Self {
        Self::new(true)
    }

    fn new(is_described: bool) -> Self {
        Self { is_described, prefix: BASE_PATH, tag: Tag::Cluster, resources: Vec::new(), operations: Vec::new() }
    }

    /// Starts a chapter. Subsequent routes belong to it and are mounted under [`BASE_PATH`].
    pub(crate) fn chapter(&mut self, tag: Tag) {
        self.prefix = BASE_PATH;
        self.tag = tag;
    }

    /// Starts a chapter whose routes are mounted at the root path, where other programs expect them.
    pub(crate) fn chapter_at_top(&mut self, tag: Tag) {
        self.prefix = "";
        self.tag = tag;
    }

    pub(crate) fn get<F, A>(&mut self, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        self.add(Method::GET, path, handler)
    }

    pub(crate) fn post<F, A>(&mut self, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        self.add(Method::POST, path, handler)
    }

    pub(crate) fn put<F, A>(&mut self, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        self.add(Method::PUT, path, handler)
    }

    pub(crate) fn patch<F, A>(&mut self, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        self.add(Method::PATCH, path, handler)
    }

    pub(crate) fn delete<F, A>(&mut self, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        self.add(Method::DELETE, path, handler)
    }

    fn add<F, A>(&mut self, method: Method, path: &str, handler: F) -> &mut Operation
    where
        F: Handler<A>,
        A: FromRequest + Input + 'static,
        F::Output: Responder + Answer + 'static,
    {
        let answer: Answering = Rc::new(move |request, mut payload| {
            let handler = handler.clone();
            Box::pin(async move {
                match A::from_request(&request, &mut payload).await {
                    Ok(input) => handler.call(input).await.respond_to(&request).map_into_boxed_body(),
                    Err(error) => HttpResponse::from_error(error),
                }
            })
        });
        self.add_answering(method, path, answer, [A::describe, F::Output::describe])
    }

    fn add_answering(
        &mut self,
        method: Method,
        path: &str,
        answer: Answering,
        descriptions: [fn(&mut Operation); 2],
    ) -> &mut Operation {
        let path = format!("{}{path}", self.prefix);
        let handler = move |request: HttpRequest, payload: web::Payload| answer(request, payload.into_inner());
        // Every GET route also answers HEAD; the server omits the body.
        let head = (method == Method::GET).then(|| (Method::HEAD, web::head().to(handler.clone())));
        let route = (method.clone(), web::method(method.clone()).to(handler));
        let routes = std::iter::once(route).chain(head);
        match self.resources.iter_mut().find(|resource| resource.path == path) {
            Some(resource) => resource.routes.extend(routes),
            None => self.resources.push(Resource { path: path.clone(), routes: routes.collect() }),
        }
        let mut operation = Operation::new(method, path, self.tag, self.is_described);
        if self.is_described {
            for describe in descriptions {
                describe(&mut operation);
            }
        }
        self.operations.push(operation);
        let last = self.operations.len() - 1;
        &mut self.operations[last]
    }

    pub(super) fn into_operations(self) -> Vec<Operation> {
        self.operations
    }

    /// Registers the routes. Each collection is a scope, so that a path is matched only against the patterns of its own collection.
    pub(crate) fn register(self, config: &mut web::ServiceConfig) {
        // Streams do not support HEAD, which would start a stream that nobody reads.
        let streams: Vec<String> =
            self.operations.into_iter().filter(|one| one.is_stream).map(|one| one.path).collect();
        let mut collections = BTreeMap::<String, Vec<actix_web::Resource>>::new();
        for Resource { path, mut routes } in self.resources {
            routes.retain(|(method, _)| *method != Method::HEAD || !streams.contains(&path));
            let methods: Vec<String> = routes.iter().map(|(method, _)| method.to_string()).collect();
            let allowed = methods.join(", ");
            let (collection, rest) = split_off_collection(&path);
            let resource = routes.into_iter().fold(web::resource(rest), |resource, (_, route)| resource.route(route));
            let other = move |request: HttpRequest| {
                let answer = method_not_allowed(&request, &allowed);
                async move { answer }
            };
            collections.entry(collection.to_owned()).or_default().push(resource.default_service(web::to(other)));
        }
        // A scope without a prefix would match every request.
        config.service(collections.remove("").unwrap_or_default());
        for (collection, resources) in collections {
            config.service(web::scope(&collection).service(resources));
        }
    }
}

/// Splits a path after its first segment below [`BASE_PATH`]. Other paths belong to no collection.
fn split_off_collection(path: &str) -> (&str, &str) {
    let name = path.strip_prefix(BASE_PATH).and_then(|rest| rest.strip_prefix('/')?.split('/').next());
    path.split_at(name.filter(|name| !name.is_empty()).map_or(0, |name| BASE_PATH.len() + 1 + name.len()))
}

fn method_not_allowed(request: &HttpRequest, allowed: &str) -> HttpResponse {
    let detail = format!("{} is not supported here", request.method());
    let error = ApiError::new(Code::MethodNotAllowed, detail).remedy(format!("send {allowed}"));
    let mut response = error.error_response();
    if let Ok(allowed) = HeaderValue::from_str(allowed) {
        response.headers_mut().insert(ALLOW, allowed);
    }
    response
}
