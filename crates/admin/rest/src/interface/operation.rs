//! The description of an operation, its access rule and its chapter.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::http::{Method, StatusCode};
use flotilla_model::AdministratorRole;
use utoipa::ToSchema;
use utoipa::openapi::header::Header;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBody;
use utoipa::openapi::schema::{ObjectBuilder, Type};
use utoipa::openapi::{Content, ContentBuilder, Ref, RefOr, Required, Response, ResponseBuilder, Schema};

use crate::problems::Code;

/// The description of an API operation. Anything that the handler's types do not provide is added where the route is declared.
pub(crate) struct Operation {
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) tag: Tag,
    pub(super) id: &'static str,
    pub(super) summary: &'static str,
    pub(super) description: Option<&'static str>,
    pub(super) access: Access,
    /// Whether the response is an endless stream.
    pub(super) is_stream: bool,
    pub(super) parameters: Vec<Parameter>,
    pub(super) body: Option<RequestBody>,
    pub(super) answers: BTreeMap<StatusCode, Response>,
    pub(super) refusals: BTreeSet<(StatusCode, Code)>,
    /// Whether `schemas` is populated.
    is_described: bool,
    /// The referenced schemas, by name.
    pub(super) schemas: BTreeMap<String, RefOr<Schema>>,
}

impl Operation {
    pub(super) fn new(method: Method, path: String, tag: Tag, is_described: bool) -> Self {
        let mut operation = Self {
            method,
            path,
            tag,
            id: "",
            summary: "",
            description: None,
            access: Access::Public,
            is_stream: false,
            parameters: Vec::new(),
            body: None,
            answers: BTreeMap::new(),
            refusals: BTreeSet::new(),
            is_described,
            schemas: BTreeMap::new(),
        };
        operation.refuses(&[Code::Internal]);
        if operation.changes() {
            operation.refuses(&[Code::Unavailable, Code::OutcomeUnknown]);
        }
        operation
    }

    /// Whether the operation changes anything. If it does, it can fail in more ways than a read.
    pub(crate) fn changes(&self) -> bool {
        !self.method.is_safe()
    }

    /// Sets the operation id and the one-line summary.
    pub(crate) fn named(&mut self, id: &'static str, summary: &'static str) -> &mut Self {
        self.id = id;
        self.summary = summary;
        self
    }

    /// Sets the longer description, for details that do not fit the one-line summary.
    pub(crate) fn explained(&mut self, description: &'static str) -> &mut Self {
        self.description = Some(description);
        self
    }

    /// Adds error codes beyond those implied by the handler's arguments.
    pub(crate) fn refuses(&mut self, codes: &[Code]) -> &mut Self {
        let pairs = codes.iter().flat_map(|code| code.statuses().iter().map(|status| (*status, *code)));
        self.refusals.extend(pairs);
        self
    }

    pub(crate) fn takes(&mut self, parameter: Parameter) -> &mut Self {
        self.parameters.push(parameter);
        self
    }

    /// Marks a parameter as required, although other operations with the same query may omit it.
    pub(crate) fn requires_parameter(&mut self, name: &str) -> &mut Self {
        for parameter in self.parameters.iter_mut().filter(|parameter| parameter.name == name) {
            parameter.required = Required::True;
        }
        self
    }

    /// Adds an optional request header.
    pub(crate) fn takes_header(&mut self, name: &str, description: &str) -> &mut Self {
        let text = ObjectBuilder::new().schema_type(Type::String).build();
        let header = ParameterBuilder::new()
            .name(name)
            .parameter_in(ParameterIn::Header)
            .required(Required::False)
            .description(Some(description))
            .schema(Some(RefOr::T(Schema::from(text))));
        self.takes(header.build())
    }

    pub(crate) fn takes_body<T: ToSchema>(&mut self, content_type: &str) -> &mut Self {
        let content = ContentBuilder::new().schema(Some(self.schema_of::<T>())).build();
        let body = self.body.get_or_insert_with(RequestBody::new);
        body.required = Some(Required::True);
        body.content.insert(content_type.to_owned(), RefOr::T(content));
        self
    }

    pub(crate) fn open_to(&mut self, access: Access) -> &mut Self {
        self.access = access;
        self
    }

    /// Adds a non-JSON content type to the response with this status.
    pub(crate) fn answers_as(&mut self, status: StatusCode, content_type: &str, description: &str) -> &mut Self {
        let text = Schema::from(ObjectBuilder::new().schema_type(Type::String).build());
        self.answers_with(status, content_type, description, ContentBuilder::new().schema(Some(RefOr::T(text))).build())
    }

    /// Adds a streaming response. No schema describes the stream as a whole.
    pub(crate) fn answers_stream(&mut self, content_type: &str, description: &str) -> &mut Self {
        self.is_stream = true;
        self.answers_with(StatusCode::OK, content_type, description, ContentBuilder::new().build())
    }

    /// Adds a response without a body.
    pub(crate) fn answers_nothing(&mut self, status: StatusCode, description: &str) -> &mut Self {
        self.answers.insert(status, ResponseBuilder::new().description(description).build());
        self
    }

    pub(crate) fn answers_json<T: ToSchema>(&mut self, status: StatusCode, description: &str) -> &mut Self {
        let schema = self.schema_of::<T>();
        let content = ContentBuilder::new().schema(Some(schema)).build();
        self.answers_with(status, "application/json", description, content)
    }

    fn answers_with(
        &mut self,
        status: StatusCode,
        content_type: &str,
        description: &str,
        content: Content,
    ) -> &mut Self {
        let answer = self.answers.entry(status).or_insert_with(|| ResponseBuilder::new().build());
        answer.description = description.to_owned();
        answer.content.insert(content_type.to_owned(), RefOr::T(content));
        self
    }

    /// Adds a header to the response with this status.
    pub(crate) fn answers_header(&mut self, status: StatusCode, name: &str, description: &str) -> &mut Self {
        let answer = self.answers.entry(status).or_insert_with(|| ResponseBuilder::new().build());
        answer.headers.insert(name.to_owned(), RefOr::T(header(description)));
        self
    }

    /// A reference to the schema of a document, which is described once for all operations.
    pub(crate) fn schema_of<T: ToSchema>(&mut self) -> RefOr<Schema> {
        if self.is_described {
            let mut needed = vec![(T::name().into_owned(), T::schema())];
            T::schemas(&mut needed);
            self.schemas.extend(needed);
        }
        Ref::from_schema_name(T::name()).into()
    }
}

pub(super) fn header(description: &str) -> Header {
    let mut header = Header::default();
    header.schema = Some(RefOr::T(Schema::from(ObjectBuilder::new().schema_type(Type::String).build())));
    header.description = Some(description.to_owned());
    header
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// Any client that can reach the port.
    Public,
    /// Any client that presents a join token in the body.
    JoinToken,
    /// An administrator with this role or a higher one.
    Role(AdministratorRole),
    /// Like `Role`, but also admits delegates for their own accounts.
    RoleOrDelegate(AdministratorRole),
    /// Any administrator, for their own resources. Access to other administrators' resources may require a role.
    Anybody,
}

impl Access {
    /// The value of `x-role` in the OpenAPI document.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Public => "none",
            Self::JoinToken => "join token",
            Self::Role(role) | Self::RoleOrDelegate(role) => role.name(),
            Self::Anybody => "any",
        }
    }

    /// The value of `x-delegate` in the OpenAPI document: whether delegates are admitted.
    pub(crate) fn admits_delegates(self) -> bool {
        matches!(self, Self::RoleOrDelegate(_) | Self::Anybody)
    }
}

macro_rules! tags {
    ($($tag:ident $name:literal $description:literal;)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Tag {
            $($tag,)*
        }

        impl Tag {
            /// All chapters, in display order.
            pub(crate) const ALL: &[Self] = &[$(Self::$tag,)*];

            pub(crate) const fn name(self) -> &'static str {
                match self {
                    $(Self::$tag => $name,)*
                }
            }

            pub(crate) const fn description(self) -> &'static str {
                match self {
                    $(Self::$tag => $description,)*
                }
            }
        }
    };
}

tags! {
    Cluster "cluster" "The nodes, the primary, and whether the nodes are in sync.";
    Servers "servers" "The nodes in promotion order; adding and removing nodes.";
    Work "transaction manager" "Starting and stopping event processing on the nodes.";
    Parameters "parameters" "Settings that can be changed while the cluster runs.";
    Accounts "accounts" "The partners.";
    Integrations "integrations" "External services that the cluster works with.";
    Routes "routes" "The processing steps for an account's files and application events.";
    Events "events" "The event queue: events that are waiting, in progress or in need of attention.";
    Lanes "lanes" "The lanes that share the queue's capacity.";
    Logs "logs" "Records of transfers, their processing, and administrative changes.";
    Certificates "certificates" "The certificates of the nodes, and revocations.";
    Authorities "certificate authorities" "The CAs that the cluster trusts, and those of the nodes.";
    Secret "cluster secret" "The secret that the nodes share to authenticate each other and to encrypt stored secrets.";
    Administrators "administrators" "The users of this API, with their second factors, sessions and API tokens.";
    Health "health" "For load balancers, supervisors and monitoring.";
    Description "description" "The description of this interface.";
}
